package cli

const EverydayHelp = everydayHelp

var (
	CommandHelp = commandHelp
	FitsHelp    = fitsHelp

	ListClusterFlags = listClusterFlags
)
