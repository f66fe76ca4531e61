package syntax

var (
	CommandGuesses = commandGuesses
	FlagGuesses    = flagGuesses
)

func (g commandGuess) Typed() string  { return g.typed }
func (g commandGuess) Advice() string { return g.advice }
func (g flagGuess) Beside() string    { return g.beside }
func (g flagGuess) Advice() string    { return g.advice }
