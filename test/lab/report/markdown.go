package report

import "bytes"

// block is a part of the document that a new run replaces.
type block struct {
	name string
	body []byte
}

// The document as it is made the first time: prose, and a pair of markers for each
// block. Afterwards it belongs to its editors; see Refresh.
const document = `# Benchmarks

The parts between the markers of this file are written by the benchmark, from the results
of one run. The prose around them is not.

{method}

![For each fault a bar for each system: how long a client was without service, on a
logarithmic axis. The figures are in the table below.](benchmarks.svg)

## What ran

{systems}

{machine}

## From the fault until the cloud is asked

What a daemon can be quick at: to notice, to agree on who takes over, and to ask the cloud
to move the address. What the cloud then takes is not in it.

{asked}

## The cost at rest

{costs}

## Moves without cause

Nothing here is a reason to move the address.

{moves}
`

// Markdown writes the whole document, with prose of its own. A document that exists is
// better brought up to date with Refresh.
func Markdown(r Results) ([]byte, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	doc := []byte(document)
	for _, b := range blocks(r) {
		markers := "<!-- begin " + b.name + " -->\n<!-- end " + b.name + " -->"
		doc = bytes.Replace(doc, []byte("{"+b.name+"}"), []byte(markers), 1)
	}
	return Refresh(doc, r)
}

func blocks(r Results) []block {
	return []block{
		{"method", method(r)},
		{"systems", systems(r)},
		{"machine", machine(r)},
		{"asked", askedTable(r)},
		{"costs", costs(r)},
		{"moves", moves(r)},
	}
}
