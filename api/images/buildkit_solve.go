package images

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/versions"

	"ddocker/api/admission"
	"ddocker/api/images/rpc"
	"ddocker/api/wire"
	"ddocker/settings"
)

// The fields of BuildKit's messages, from its control.proto, gateway.proto, ops.proto and policy.proto.
const (
	solveRef, solveDefinition, solveOldExporter, solveOldAttributes, solveFrontend, solveOptions = 1, 2, 3, 4, 6, 7
	solveCache, solveEntitlements, solveInputs, solvePolicy, solveExporters, solveLateExporters  = 8, 9, 10, 12, 13, 14
	solvedFacts                                                                                  = 1
	cacheOldImports, cacheImports                                                                = 2, 5
	entryType, entryAttributes                                                                   = 1, 2 // of an exporter or a cache

	partDefinition, partFrontend, partOptions, partAsResult, partAsRefs, partImports, partInputs, partEvaluate = 1, 2, 3, 5, 6, 12, 13, 14
	partResult, resultRef, resultRefs, refsEntries, refDefinition                                              = 3, 3, 4, 1, 2
	resolvedThing                                                                                              = 1

	definitionSteps, stepRun, stepSource, stepBuild, sourceIdentifier = 1, 2, 3, 5, 1
	runMeta, runMounts, runSecrets, metaHosts, hostName               = 1, 2, 5, 6, 1
	mountType, mountCache, cacheID                                    = 6, 20, 1
	mountOfSecret, mountOfAgent, mountOfCache                         = 1, 2, 3 // values of mountType

	policyVersion, policyRules, ruleAction, ruleSelector, selectorText, selectorType = 1, 2, 1, 2, 1, 2
	actionDeny, selectsByPattern                                                     = 1, 2 // values of ruleAction and selectorType
)

// obeysPolicy is the first API version whose BuildKit applies a policy to the sources of a build.
const obeysPolicy = "1.43"

// solve serves a whole build. Most clients then send its parts to the gateway, while this call waits.
func (k *buildKitCall) solve() error {
	tags, err := k.readExporters()
	if err != nil {
		return err
	}
	names, err := k.buildNames(k.c, tags)
	if err != nil {
		return err
	}

	cache := k.request.Part(solveCache)
	err = cmp.Or(k.admitEntitlements(), k.checkImports(cache.List(cacheImports), cache.List(cacheOldImports)...),
		k.checkPart(solveDefinition, solveInputs, solveFrontend, solveOptions), k.denyHiddenImages())
	if err != nil {
		return err
	}
	k.request = k.request.WithText(solveRef, k.ownRef(k.c, k.request.Text(solveRef)))

	end, err := k.beginBuild(k.c, names, true)
	if err != nil {
		return err
	}
	answer, err := k.ask()
	if err := cmp.Or(k.explainDenial(err), end(answer.Map(solvedFacts)["containerimage.digest"])); err != nil {
		return err
	}
	return k.reply.Send(answer)
}

// readExporters returns the names that the build would give, and leaves the exporters in the request as they were read.
func (k *buildKitCall) readExporters() (tags []string, err error) {
	if k.request.Count(solveLateExporters) != 0 {
		return nil, wire.Forbidden("this build chooses its outputs only at its end, so their names cannot be checked: use docker build")
	}

	attributes := k.request.Map(solveOldAttributes)
	tags = exportedTags(k.request.Text(solveOldExporter), attributes)
	k.request = k.request.WithMap(solveOldAttributes, attributes)

	exporters := k.request.List(solveExporters)
	for i, exporter := range exporters {
		attributes := exporter.Map(entryAttributes)
		tags = append(tags, exportedTags(exporter.Text(entryType), attributes)...)
		exporters[i] = exporter.WithMap(entryAttributes, attributes)
	}
	k.request = k.request.WithList(solveExporters, exporters...)
	return tags, nil
}

// admitEntitlements refuses privileges that the caller's containers could not have either.
func (k *buildKitCall) admitEntitlements() error {
	words := map[string]string{"network.host": settings.AllowHostNetwork, "security.insecure": settings.AllowPrivileged}
	for _, entitlement := range k.request.List(solveEntitlements) {
		if err := k.admit("the entitlement", string(entitlement), words[string(entitlement)]); err != nil {
			return err
		}
	}
	return nil
}

// admit refuses something to a user unless the settings have the word for it. There may be no such word.
func (k *buildKitCall) admit(name, what, word string) error {
	if g := k.GateOf(k.c); g != nil && (word == "" || !g.Settings.Allows(word)) {
		return admission.Refused(name, what, word)
	}
	return nil
}

// checkImports refuses a cache from an image that the caller may not read.
func (k *buildKitCall) checkImports(entries []rpc.Message, refs ...rpc.Message) error {
	for _, entry := range entries {
		refs = append(refs, rpc.Message(entry.Map(entryAttributes)["ref"]))
	}
	for _, ref := range refs {
		if err := k.checkSource(k.c, string(ref)); err != nil {
			return err
		}
	}
	return nil
}

// checkPart checks the steps that the request brings, and gives the caller's marks to the frontend that it calls.
func (k *buildKitCall) checkPart(definition, inputs, frontend, options rpc.Field) error {
	definitions := []rpc.Message{k.request.Part(definition)}
	for _, input := range k.request.List(inputs) {
		definitions = append(definitions, input.List(rpc.Value)...)
	}
	if err := k.checkSteps(definitions); err != nil || k.request.Text(frontend) == "" {
		return err
	}

	given := k.request.Map(options)
	if parent := given["cgroup-parent"]; parent != "" {
		if err := k.admit("cgroup-parent", parent, settings.AllowCgroupParent); err != nil {
			return err
		}
	}
	k.markOptions(k.c, given)
	k.request = k.request.WithMap(options, given)
	return nil
}

// denyHiddenImages lets BuildKit refuse the images that the caller may not read, whichever frontend asks for them. The last rule
// that matches counts, and it is applied again after a rule of the client's has replaced a source.
func (k *buildKitCall) denyHiddenImages() error {
	for _, name := range k.listNamesWithChanges() {
		k.deny(`^docker-image[^:]*://` + regexp.QuoteMeta(name))
	}
	if k.Who(k.c).Admin() {
		return nil
	}

	k.findPublicPulls(k.c)
	k.deny(k.matchHiddenImages(k.c))
	if k.request.Text(solveFrontend) == "" {
		return nil // the steps pass solvePart
	}

	_, newest, err := k.Cfg.Engine.Versions(k.c.Context())
	if err != nil || !versions.LessThan(newest, obeysPolicy) {
		return err
	}
	return k.refuseUnchecked(k.c, k.Cfg.Self, "its Docker Engine is older than 24", "use docker build with buildx")
}

// deny adds a rule against the sources that match a regular expression to the request's policy.
func (k *buildKitCall) deny(pattern string) {
	selector := rpc.Message{}.WithText(selectorText, pattern).WithCount(selectorType, selectsByPattern)
	rule := rpc.Message{}.WithCount(ruleAction, actionDeny).WithList(ruleSelector, selector)
	policy := k.request.Part(solvePolicy)
	policy = policy.WithCount(policyVersion, 1).WithList(policyRules, append(policy.List(policyRules), rule)...)
	k.request = k.request.WithList(solvePolicy, policy)
}

// deniedSource matches BuildKit's words for the effect of the policy.
var deniedSource = regexp.MustCompile(`source "docker-image://([^"]+)" denied by policy`)

// explainDenial returns err, or the cluster's own refusal if err is about a hidden image.
func (k *buildKitCall) explainDenial(err error) error {
	if err == nil {
		return nil
	}
	if denied := deniedSource.FindStringSubmatch(err.Error()); denied != nil {
		return k.refuseSource(denied[1])
	}
	return err
}

// refuseSource returns the refusal of a source that counted as hidden. The closer look may find that it needs no login.
func (k *buildKitCall) refuseSource(ref string) error {
	return cmp.Or(k.checkSource(k.c, ref), wire.Forbidden("image %s counted as another user's private image when this build began: build again", ref))
}

// solvePart serves a call of the gateway, which takes steps or lets a frontend make them. The client gets their result only if
// they pass. That also covers engines without policies, and frontends that drop the marks.
func (k *buildKitCall) solvePart() error {
	if err := cmp.Or(k.checkImports(k.request.List(partImports)), k.checkPart(partDefinition, partInputs, partFrontend, partOptions)); err != nil {
		return err
	}
	if k.request.Text(partFrontend) != "" && !k.Who(k.c).Admin() {
		k.request = k.request.WithCount(partAsResult, 1).WithCount(partAsRefs, 1).Without(partEvaluate) // the steps then run when they are used
	}

	answer, err := k.ask()
	if err != nil {
		return k.explainDenial(err)
	}

	result := answer.Part(partResult)
	definitions := []rpc.Message{result.Part(resultRef).Part(refDefinition)}
	for _, entry := range result.Part(resultRefs).List(refsEntries) {
		definitions = append(definitions, entry.Part(rpc.Value).Part(refDefinition))
	}
	if err := k.checkSteps(definitions); err != nil {
		return err
	}
	return k.reply.Send(answer)
}

// checkSteps refuses a user's steps that read a hidden image, or would share what a secret or a cache mount has made.
func (k *buildKitCall) checkSteps(definitions []rpc.Message) error {
	if k.Who(k.c).Admin() {
		return nil
	}

	var sources []string
	for _, definition := range definitions {
		for _, step := range definition.List(definitionSteps) {
			if len(step.List(stepBuild)) > 0 || slices.ContainsFunc(step.List(stepRun), k.lacksMarks) {
				return wire.Forbidden("a step of this build would share its secrets or cache mounts with other users, "+
					"because its frontend ignores add-hosts or %s: use docker/dockerfile", argumentCacheMounts)
			}
			for _, source := range step.List(stepSource) {
				sources = append(sources, source.Text(sourceIdentifier))
			}
		}
	}
	return k.checkIdentifiers(sources...)
}

func (k *buildKitCall) lacksMarks(run rpc.Message) bool {
	isPersonal := len(run.List(runSecrets)) > 0
	for _, mount := range run.List(runMounts) {
		kind := mount.Count(mountType)
		if uint32(kind) == mountOfCache && !strings.HasPrefix(mount.Part(mountCache).Text(cacheID), k.markOfMounts(k.c)) {
			return true
		}
		isPersonal = isPersonal || slices.Contains([]uint64{mountOfSecret, mountOfAgent, mountOfCache}, kind)
	}

	isMark := func(host rpc.Message) bool { return host.Text(hostName) == k.markOfSteps(k.c) }
	return isPersonal && !slices.ContainsFunc(run.Part(runMeta).List(metaHosts), isMark)
}

// checkIdentifiers refuses the sources that are hidden images.
func (k *buildKitCall) checkIdentifiers(sources ...string) error {
	if len(sources) == 0 {
		return nil
	}
	hidden, err := regexp.Compile(k.matchHiddenImages(k.c))
	if err != nil {
		return err
	}

	for _, source := range sources {
		if _, ref, _ := strings.Cut(source, "://"); hidden.MatchString(source) {
			return k.refuseSource(ref)
		}
	}
	return nil
}

func (k *buildKitCall) resolveImage() error {
	return k.resolve("docker-image://" + k.request.Text(resolvedThing))
}

func (k *buildKitCall) resolveSource() error {
	return k.resolve(k.request.Part(resolvedThing).Text(sourceIdentifier))
}

// resolve passes on a question about a source, whose answer has an image's variables.
func (k *buildKitCall) resolve(source string) error {
	if err := k.checkIdentifiers(source); err != nil {
		return err
	}
	return k.pass(k.reply.Send)
}
