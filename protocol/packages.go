package protocol

import (
	"cmp"
	"strings"
)

// PackagesPrefix begins the names of environments: the images that --packages makes.
const PackagesPrefix = "packages.ddocker/"

// Labels of an environment. Its containers inherit them, and so does an image that is committed from such a container.
const (
	LabelPackages        = "ddocker.packages"         // the digest of what the file of packages asks for
	LabelPackagesFile    = "ddocker.packages.file"    // the file's path below the project's directory
	LabelPackagesProject = "ddocker.packages.project" // the name of that directory, without its path
	LabelPackagesBase    = "ddocker.packages.base"    // the name of the image to which the packages were added
	LabelPackagesBaseID  = "ddocker.packages.base-id" // its ID at that time
)

// VariablePackages lists the versions in an environment, as NAME==VERSION with spaces between. A version from git ends with
// @COMMIT. It is no label, because every list of containers would repeat that.
const VariablePackages = "DDOCKER_PACKAGES"

// VariablePackagesFacts has what the client must know to use or update an environment, as JSON.
const VariablePackagesFacts = "DDOCKER_PACKAGES_FACTS"

// Environment is the caller's image with some packages on top of a base.
type Environment struct {
	Name   string
	Exists bool
	// BaseID is the base's ID. Hosts have the environment, or the base if it does not exist. Only [PathEnvironment] tells these.
	BaseID string   `json:",omitempty"`
	Hosts  []string `json:",omitempty"`
}

// NewEnvironment is the body of [PathNewEnvironment].
type NewEnvironment struct {
	Digest string // as in the query of [PathEnvironment]
	// Dir is the directory in the container that becomes the new layer.
	Dir string
	// Env and Labels are added to those of the container's image.
	Env    []string
	Labels map[string]string
	// Updates is set if the container's image is not the base, but one of the caller's environments of it.
	Updates *EarlierEnvironment `json:",omitempty"`
}

// EarlierEnvironment identifies one of the caller's environments.
type EarlierEnvironment struct {
	BaseID, Digest string
}

// IsEnvironment reports whether a name is that of an image which --packages has made.
func IsEnvironment(name string) bool { return strings.HasPrefix(name, PackagesPrefix) }

// IsGeneratedImage reports whether an image was made for --code or --packages. No user has typed its name, and no registry has it.
func IsGeneratedImage(name string) bool {
	return strings.HasPrefix(name, CodePrefix) || strings.HasPrefix(name, PackagesPrefix)
}

// SubmittedImage is the image that a user has named for a container, without code and packages.
type SubmittedImage struct {
	Name, ID    string // both are empty for stored code without those labels
	Environment string // the name of the image with its packages, if it has any
}

// FindSubmittedImage takes a container's image and labels. Labels count only for a generated image: any other has them by inheritance.
func FindSubmittedImage(name, id string, labels map[string]string) SubmittedImage {
	if strings.HasPrefix(name, CodePrefix) {
		name, id = cmp.Or(labels[LabelCodeEnvironment], labels[LabelCodeBase]), labels[LabelCodeBaseID]
	}
	if strings.HasPrefix(name, PackagesPrefix) && labels[LabelPackagesBase] != "" {
		return SubmittedImage{labels[LabelPackagesBase], labels[LabelPackagesBaseID], name}
	}
	return SubmittedImage{Name: name, ID: id}
}

// parsePackages returns the versions in the value of [VariablePackages], by name.
func parsePackages(list string) map[string]string {
	versions := map[string]string{}
	for entry := range strings.FieldsSeq(list) {
		if name, version, isPinned := strings.Cut(entry, "=="); isPinned {
			versions[name] = version
		}
	}
	return versions
}
