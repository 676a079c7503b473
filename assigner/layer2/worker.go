package layer2

// worker runs the renewals of all keepers in one goroutine. Each request to the kernel clears a buffer of 64 KiB on its
// goroutine's stack. With a stack for each address, that would empty the processor's caches five times a second.
type worker struct {
	jobs chan func()
	done chan struct{} // closed when the goroutine has ended
}

// startWorker returns a running worker. The caller must stop it.
func startWorker() worker {
	w := worker{jobs: make(chan func()), done: make(chan struct{})}
	go func() {
		defer close(w.done)
		for job := range w.jobs {
			job()
		}
	}()
	return w
}

// run calls job in the worker's goroutine, and returns its result.
func (w worker) run(job func() bool) bool {
	result := make(chan bool, 1)
	w.jobs <- func() { result <- job() }
	return <-result
}

// stop ends the worker. Nobody may call run any more.
func (w worker) stop() {
	close(w.jobs)
	<-w.done
}
