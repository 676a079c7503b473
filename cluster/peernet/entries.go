package peernet

import "github.com/hashicorp/raft"

// A request may always have minEntries log entries, which fit into maxRequest at their largest size. It has more only
// within maxEntriesSize, so that it does not time out. The entries of a move of all addresses take a third of that.
const (
	minEntries     = 64
	maxEntriesSize = 1 << 20
)

// limitEntries removes the last entries from a request that would be too large. After sending, raft reads from the
// request how far it has got, and sends the rest later.
func limitEntries(req *raft.AppendEntriesRequest) {
	size := 0
	for i, entry := range req.Entries {
		if size += len(entry.Data); size > maxEntriesSize && i >= minEntries {
			req.Entries = req.Entries[:i]
			return
		}
	}
}

// limitedPipeline applies limitEntries to the requests of a pipeline.
type limitedPipeline struct{ raft.AppendPipeline }

func (p limitedPipeline) AppendEntries(
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	limitEntries(req)
	return p.AppendPipeline.AppendEntries(req, resp)
}
