// Package events reports what has changed in the status of a cluster: to the log, and as events for hooks, alerts and
// metrics. It also keeps the record of faults and outages, which DESIGN.md describes.
package events
