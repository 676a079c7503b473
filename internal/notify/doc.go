// Package notify reports the cluster's decisions: by hooks, which are programs of the operator, called
// as keepalived calls its notify scripts; and by alerts, which are mails and webhooks for people.
// The alerts follow the verdict on the clients, and the metrics read it from them.
//
// Notify never blocks the caller: hooks and alerts run on goroutines of their own, behind bounded
// queues that log what they drop.
package notify
