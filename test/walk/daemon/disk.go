package daemon

import "github.com/hashicorp/raft"

// slowStore is a store in memory whose writes take as long as those of the machine's disk.
type slowStore struct {
	*raft.InmemStore
	awaitWrite func()
}

func (s slowStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

func (s slowStore) StoreLogs(logs []*raft.Log) error {
	s.awaitWrite()
	return s.InmemStore.StoreLogs(logs)
}

func (s slowStore) DeleteRange(first, last uint64) error {
	s.awaitWrite()
	return s.InmemStore.DeleteRange(first, last)
}

func (s slowStore) Set(key, value []byte) error {
	s.awaitWrite()
	return s.InmemStore.Set(key, value)
}

func (s slowStore) SetUint64(key []byte, value uint64) error {
	s.awaitWrite()
	return s.InmemStore.SetUint64(key, value)
}

func (s slowStore) testWrite() error {
	s.awaitWrite()
	return nil
}
