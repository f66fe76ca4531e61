// Package top shows the picture of the cluster in a terminal: what is free, who waits, who has what.
//
// Package dashboard has the command, fetches /ddocker/now and puts the terminal into raw mode. This
// package turns the answer into tables, and keys into another view of them. It only looks: no key
// changes anything in the cluster. It uses no colours.
package top
