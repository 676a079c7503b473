package main

import "github.com/buoy-lb/buoy/fsm"

// This file uses the names of package fsm that cluster/doc.go and the examples show.

func _(member *fsm.Member) {
	hasType[*string](&member.ID)
	hasType[*string](&member.Name)
	hasType[*string](&member.Address)
	hasType[*string](&member.Instance)
	hasType[*fsm.Role](&member.Role)
	hasType[*int](&member.Priority)
}

var (
	_ = hasType[fsm.Role](fsm.RoleBalancer)
	_ = hasType[fsm.Role](fsm.RoleWitness)
)

func _(contact *fsm.Contact) {
	hasType[*string](&contact.ID)
}

func _(report *fsm.Report) {
	hasType[*string](&report.Member)
	hasType[*fsm.Health](&report.Health)
	hasType[*int](&report.Priority)
	hasType[*[]fsm.Check](&report.Checks)
}

func _(check *fsm.Check) {
	hasType[*string](&check.Name)
	hasType[*bool](&check.Known)
	hasType[*bool](&check.OK)
	hasType[*bool](&check.Fault)
}

var _ = hasType[func(int, []fsm.Check) (fsm.Health, int)](fsm.AssessHealth)

func _(notLeaderError *fsm.NotLeaderError) {
	hasType[*string](&notLeaderError.ID)
	hasType[*string](&notLeaderError.Name)
	hasType[*string](&notLeaderError.Address)
	hasType[func() string](notLeaderError.Error)
}

func _(refusedError *fsm.RefusedError) {
	hasType[*string](&refusedError.Message)
	hasType[*fsm.RefusalKind](&refusedError.Kind)
	hasType[*string](&refusedError.Fact)
	hasType[*string](&refusedError.Member)
	hasType[func() string](refusedError.Error)
}
