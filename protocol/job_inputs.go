package protocol

// InputsFile has a list of [MountedInput] in each member of a job that mounts another job's output.
const InputsFile = "/ddocker/job/inputs.json"

// MountedInput is a dataset that a member mounts, as NAME@VERSION, with the answer of [PathDatasetRecords].
type MountedInput struct {
	Dataset, Path string
	Records       []Record
}
