package config

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
)

// Addition is a value that an operator has added to the package's template, or has changed in it.
type Addition struct {
	path  []string // the keys that lead to the value in the result of indexChecks
	value any
}

// Key returns the full name of the addition, such as hooks.on_master. A check is named like checks.disk, and a key of
// the first check of HAProxy like checks.haproxy.fall or checks.haproxy.monitor.
func (a Addition) Key() string {
	if len(a.path) > 2 && a.path[1] == haproxyCheckKey {
		return "checks.haproxy." + a.path[len(a.path)-1]
	}
	return strings.Join(a.path, ".")
}

// Compare reports whether the file of c has the key of the addition, and whether it has the same value there.
func (a Addition) Compare(c *Config) (isSet, isEqual bool) {
	value := indexChecks(buildTree(new(document).parseYAML([]byte(c.Source))).(mapping)).findValue(a.path...)
	return value != nil, reflect.DeepEqual(value, a.value)
}

// AppliesToWitness reports whether the configuration of a witness has the key of the addition.
func (a Addition) AppliesToWitness() bool { return !slices.Contains(balancerKeys, a.path[0]) }

// findAdditions returns the values in edited that packaged lacks, or that differ there. Both are the mappings at path.
// The timers count as one value, and so do other_interfaces and each check but the template's own, because their keys
// depend on one another.
func findAdditions(path []string, edited, packaged mapping) (found []Addition) {
	for _, p := range edited {
		at := append(slices.Clip(path), p.key)
		isWhole := p.key == "timing" || p.key == "other_interfaces" ||
			(len(at) == 2 && at[0] == "checks" && p.key != haproxyCheckKey)
		inner, isMapping := p.value.(mapping)
		isBareProvider := len(at) == 2 && at[0] == "provider" && len(inner) == 0
		if isBareProvider && packaged.findKey(p.key) < 0 {
			found = append(found, Addition{at, mapping{}})
		} else if isMapping && !isWhole {
			found = append(found, findAdditions(at, inner, packaged.findChild(p.key))...)
		} else if p.value != nil && !reflect.DeepEqual(p.value, packaged.findValue(p.key)) {
			found = append(found, Addition{at, p.value})
		}
	}
	return found
}

// applyAdditions returns top with the additions. Their alerts are added to those of top, and their other values replace
// those of top.
func applyAdditions(top mapping, additions []Addition) mapping {
	top = indexChecks(top)
	for _, a := range additions {
		value := a.value
		if a.Key() == "alerts" {
			present, _ := top.findValue("alerts").([]any)
			isPresent := func(entry any) bool { return slices.Contains(present, entry) }
			value = append(present, slices.DeleteFunc(slices.Clone(value.([]any)), isPresent)...)
		}
		top = top.withValue(a.path, value)
	}
	if top.findChild("checks") == nil {
		return top
	}
	checks := []any{}
	for _, p := range top.findChild("checks") {
		check, _ := p.value.(mapping)
		if p.key == haproxyCheckKey && check.findKey("haproxy") < 0 { // The additions have created the check.
			check = check.withKey("haproxy", mapping{})
		}
		checks = append(checks, check)
	}
	return top.withKey("checks", checks)
}

// haproxyCheckKey stands for the first check of HAProxy, whatever its name. No check can have this name.
const haproxyCheckKey = "(haproxy)"

// indexChecks returns top with a mapping from names to checks in place of the list of checks, so that a path can lead
// to a check.
func indexChecks(top mapping) mapping {
	list, isList := top.findValue("checks").([]any)
	if !isList {
		return top
	}
	byName := mapping{}
	for _, item := range list {
		check, _ := item.(mapping)
		name := findCheckName(check)
		if check.findKey("haproxy") >= 0 && byName.findKey(haproxyCheckKey) < 0 {
			name = haproxyCheckKey
		}
		byName = append(byName, pair{name, item})
	}
	return slices.Clone(top).withKey("checks", byName)
}

// findCheckName returns the name of a check, which is its kind by default.
func findCheckName(check mapping) string {
	name, _ := check.findValue("name").(string)
	for _, kind := range listCheckKeys() {
		if check.findKey(kind) >= 0 {
			return cmp.Or(name, kind)
		}
	}
	return name
}
