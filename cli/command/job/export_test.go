package job

const MaxFollowed = maxFollowed

type (
	JobPlan       = jobPlan
	PlannedFile   = plannedFile
	PlannedMember = plannedMember
)

var FindKey = findKey
