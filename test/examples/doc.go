// Package examples tests the folder examples: it loads every file there with the program that it is meant for, so that none of
// them can go stale.
package examples
