package cloudhttp

import (
	"context"
	"net/netip"
	"strconv"

	"github.com/buoy-lb/buoy/assigner"
)

// This file is for the clouds whose machines and actions have numbers as their IDs.

// IdentifyByNumber returns a function for Cloud.Identify, from a function that reads this machine's number.
func IdentifyByNumber(read func(context.Context) (int64, error)) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		number, err := read(ctx)
		return strconv.FormatInt(number, 10), err
	}
}

// SelfNumber returns the result of Self as a number.
func (c *Cloud) SelfNumber(ctx context.Context) (int64, error) {
	id, err := c.Self(ctx)
	if err != nil {
		return 0, err
	}
	return parseNumber(id)
}

// KnownNumber returns the result of KnownID as a number; 0 if it is not known yet.
func (c *Cloud) KnownNumber() int64 {
	number, _ := parseNumber(c.KnownID())
	return number
}

// WriteNumberedClaim is WriteClaim for a send that takes the machine's number, and must return the number of an action.
func (c *Cloud) WriteNumberedClaim(ctx context.Context, ip netip.Addr, instance string, check func() error, send func(ctx context.Context, id int64) (action int64, err error)) (string, error) {
	id, err := parseNumber(instance)
	if err != nil {
		return "", err
	}
	return c.WriteClaim(ctx, ip, instance, check, func(ctx context.Context) (string, error) {
		action, err := send(ctx, id)
		if err == nil && action < 1 {
			err = NewInvalidAnswerError("the answer to the assign of %s names no action", ip)
		}
		return strconv.FormatInt(action, 10), err
	})
}

func parseNumber(instance string) (int64, error) {
	number, err := strconv.ParseInt(instance, 10, 64)
	if err != nil || number < 1 {
		return 0, assigner.Errorf(assigner.Own, "%q is not the ID of a machine", instance)
	}
	return number, nil
}
