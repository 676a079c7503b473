//go:build full

package proxies

import (
	"testing"
)

func TestSimModel(t *testing.T) { runWorlds(t, 500) }

// TestModel joins History, placement.Decide and placement.Decide to a model of sites, clients and rollouts. It checks that
//
//  1. no move lowers the number of requests that are answered, unless its target has changed too recently to know;
//  2. a failure that all balancers share causes at most one move in ten minutes;
//  3. a balancer that would answer all clients gets the address from one that answers none, unless a trial has failed
//     or an operator has shut a site there.
//
// BUOY_SEED is the first seed.
func TestModel(t *testing.T) { runWorlds(t, 16) }
