package table

import "regexp"

// formulaStart matches the start of a formula, also in a spreadsheet that splits lines at semicolons or tabs and so ignores our quotes.
var formulaStart = regexp.MustCompile(`(^|[;\t])([\s\pZ"]*[=+@-])`)

// AsText keeps a spreadsheet from taking a cell of a CSV file for a formula.
func AsText(cell string) string {
	return formulaStart.ReplaceAllString(cell, "$1'$2")
}
