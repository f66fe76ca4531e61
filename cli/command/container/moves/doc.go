// Package moves has the words for a container that moves with its files, and shows the progress of the move.
package moves
