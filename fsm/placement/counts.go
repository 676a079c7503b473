package placement

// addressCount is how many addresses a member has. The placer keeps these counts, because the rules for each address
// ask for them, and must not look at all other addresses each time.
type addressCount struct {
	held     int // including those that are moving to the member
	arriving int // those of held that are still moving
	leaving  int // see isLeaving
}

// count adds sign, which is 1 or -1, to the counts that p.Addresses[i] belongs to.
func (p *placer) count(i int, sign int) {
	addr := &p.Addresses[i]
	atHolder := p.counts[addr.Holder]
	atHolder.held += sign
	atHolder.arriving += sign * boolToInt(addr.Moving)
	p.counts[addr.Holder] = atHolder
	for _, member := range p.Members {
		if p.isLeaving(i, member.Member.ID) {
			atFormer := p.counts[member.Member.ID]
			atFormer.leaving += sign
			p.counts[member.Member.ID] = atFormer
		}
	}
}

// setHolder gives p.Addresses[i] to the member id.
func (p *placer) setHolder(i int, id string) {
	p.count(i, -1)
	p.Addresses[i].Holder = id
	p.count(i, 1)
}

// holdsAny is View.holdsAny without a search.
func (p *placer) holdsAny(candidate Candidate) bool { return p.counts[candidate.Member.ID].held > 0 }

// countAddresses returns how many addresses candidate holds. With includeMoving, addresses that are moving to or away
// from candidate are included. Callers include them for a standby but not for a holder, so that a holder does not give
// up an address before its other addresses have arrived.
func (p *placer) countAddresses(candidate Candidate, includeMoving bool) int {
	count := p.counts[candidate.Member.ID]
	if includeMoving {
		return count.held + count.leaving
	}
	return count.held - count.arriving
}

// isLeaving reports whether p.Addresses[i] is moving away from the member id, or has just been assigned to another
// member earlier in this call of Decide.
func (p *placer) isLeaving(i int, id string) bool {
	wasHere := p.Addresses[i].From == id || p.original[i].Holder == id
	return wasHere && p.Addresses[i].Holder != id
}
