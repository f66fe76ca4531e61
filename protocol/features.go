package protocol

// HeaderFeatures comes with the answer to /_ping, and lists the agent's features between commas.
const HeaderFeatures = "Ddocker-Features"

// Feature is something that a request on an old route asks for, and that an older agent would ignore without a word.
// A new route needs none: an older agent refuses it with [KindNoRoute].
type Feature string

// The features.
const (
	FeatureSecrets     Feature = "secrets"        // LabelSecrets, in a create and in a commit
	FeatureUsageBackup Feature = "usage-backup"   // the query "usage" of PathSnapshot
	FeatureNodes       Feature = "nodes"          // LabelJobNodes
	FeatureRank0       Feature = "rank0"          // LabelJobRank0
	FeatureTimeLimit   Feature = "time-limit"     // LabelJobTimeLimit
	FeatureBackup      Feature = "backup"         // LabelBackup
	FeatureFailover    Feature = "failover"       // LabelFailover
	FeatureNewCode     Feature = "new-code"       // Job.Code and PathQueueCode
	FeaturePause       Feature = "pause"          // LabelBackupPause and QueryPause
	FeatureAfterAny    Feature = "after-any"      // LabelJobAfterAny
	FeatureShares      Feature = "shares"         // OptionShare, also in a type, and quotas with fractions
	FeatureAccounts    Feature = "accounts"       // LabelAccount
	FeatureExpectOwner Feature = "expect-owner"   // QueryOwner
	FeatureDatasets    Feature = "datasets"       // LabelData and LabelJobOutput
	FeatureDataPrune   Feature = "dataset-prune"  // PathPruneDatasets
	FeaturePrivateData Feature = "private-data"   // QueryPrivate and LabelJobPrivateOutput
	FeatureCredentials Feature = "credentials"    // LabelJobKeepCredentials
	FeaturePoints      Feature = "restore-points" // LabelBackupKeep, QueryKeep and QueryAt
	FeatureResults     Feature = "results"        // QueryResults, and what datasets and jobs have got with level 34
	FeatureHostPlan    Feature = "host-plan"      // the plan of a DELETE of PathNode
)

// Features is the value of [HeaderFeatures] in this release.
const Features = string(FeatureAccounts + "," + FeatureSecrets + "," + FeatureTimeLimit + "," + FeatureUsageBackup + "," + FeatureNodes + "," + FeatureRank0 + "," + FeatureBackup + "," + FeatureFailover + "," + FeatureNewCode + "," + FeatureAfterAny + "," + FeaturePause + "," + FeatureShares + "," + FeatureExpectOwner + "," + FeatureDatasets + "," + FeatureCredentials + "," + FeaturePrivateData + "," + FeaturePoints + "," + FeatureDataPrune + "," + FeatureResults + "," + FeatureHostPlan)
