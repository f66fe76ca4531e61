// Package usage has "ddocker usage", which reports GPU-hours as a table or as CSV.
package usage
