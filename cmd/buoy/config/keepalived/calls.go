package keepalived

import (
	"net/netip"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/vrrpconf"
)

// otherAPI is the API of a cloud for which buoy has no provider.
const otherAPI = "other"

var (
	// lookalikeAPIPattern matches calls that only resemble the APIs of clouds.All. Hetzner's dedicated servers have a
	// different API than its cloud, and its private addresses need different calls.
	lookalikeAPIPattern = regexp.MustCompile(`(?i)robot-ws|alias.?ip`)
	// otherCloudPattern matches programs that use the API of a cloud for which buoy has no provider.
	otherCloudPattern = regexp.MustCompile(`\b(aws|gcloud|az|openstack|oci|aliyun|tccli|yc|scw|exo|upctl|linode-cli|vultr-cli|ibmcloud) |` +
		`(?i)boto3|(api|robot-ws)\S*\.(vultr|linode|scaleway|ovh|exoscale|upcloud|your-server)\.`)
	// moveCallPattern matches the words that are typical of a call that moves an address. Other calls to a cloud update the
	// DNS, or report the state.
	moveCallPattern = regexp.MustCompile(`(?i)floating|reserved|assign|associate|attach|move|failover|alias|ip-config|route`)
)

var (
	// quotedTextPattern matches text in quotation marks, together with a prefix that marks the text as a command, such as
	// "-c".
	quotedTextPattern = regexp.MustCompile(`(-\w*c\s+|\b(system|run|call|exec|\w*open|check_\w+|shell_exec)\()?("(\\.|[^"\\\n])*"|'[^'\n]*')`)
	// substitutionPattern matches the commands inside quoted text: $(...) and `...`.
	substitutionPattern = regexp.MustCompile("\\$\\([^)]*|`[^`]*")
	// nonHexLetterPattern matches a letter that a list of IP addresses cannot contain.
	nonHexLetterPattern = regexp.MustCompile(`[g-zG-Z]`)
	// messageCommandPattern matches a command that only prints or logs its arguments.
	messageCommandPattern = regexp.MustCompile("(?m)(^|[\\s;&|])(echo|printf|logger|wall) [^\\n;&|$`]*")
)

// stripMessages returns the text of the program without the messages that it prints or sends, such as a line for a chat.
// A message may name a cloud or an address without calling anything.
func (p program) stripMessages() string {
	text := quotedTextPattern.ReplaceAllStringFunc(p.text, func(text string) string {
		if strings.ContainsAny(text[:1], `"'`) && strings.Contains(text, " ") && nonHexLetterPattern.MatchString(text) {
			return `"` + strings.Join(substitutionPattern.FindAllString(text, -1), " ") + `"`
		}
		return text
	})
	return messageCommandPattern.ReplaceAllString(text, "$1")
}

// detectAPI returns the name of the provider whose API the program uses to move an address. It returns otherAPI for an
// API without a provider, and "" if the program seems to use no API.
func (p program) detectAPI() string {
	text := p.stripMessages()
	known := slices.IndexFunc(clouds.All, func(c clouds.Cloud) bool { return c.APIURL != "" && p.usesCloud(c, text) })
	switch {
	case !moveCallPattern.MatchString(text):
		return ""
	case lookalikeAPIPattern.MatchString(text):
		return otherAPI
	case known >= 0:
		return clouds.All[known].Name
	case otherCloudPattern.MatchString(text):
		return otherAPI
	}
	return ""
}

// usesCloud reports whether calls, the program's text, contains the host of the cloud's API or one of the cloud's tools.
// A program whose text cannot be read is judged by its name. If the cloud has Calls, only they count.
func (p program) usesCloud(c clouds.Cloud, calls string) bool {
	if c.Calls != nil {
		return c.Calls.Move.MatchString(calls) && !c.Calls.Other.MatchString(calls)
	}
	api, err := url.Parse(c.APIURL)
	if err == nil && strings.Contains(calls, api.Host) {
		return true
	}
	name := strings.ToLower(path.Base(p.name))
	isBinaryNamed := func(part string) bool { return p.binary && strings.Contains(name, part) }
	return isBinaryNamed(c.Name) || slices.ContainsFunc(c.Programs, func(program string) bool {
		called := regexp.MustCompile("(^|[\\s/\"'=(|;&`$])" + regexp.QuoteMeta(program) + "($|[\\s\"',;)`])")
		return isBinaryNamed(program) || called.MatchString(calls)
	})
}

// findCallIPs returns the addresses that the program's calls to its cloud name as the floating IP.
func (p program) findCallIPs() (ips []netip.Addr) {
	calls := clouds.Of(p.detectAPI()).Calls
	if calls == nil {
		return nil
	}
	for _, match := range calls.Address.FindAllStringSubmatch(p.stripMessages(), -1) {
		if ip, ok := vrrpconf.ParseIP(match[1]); ok {
			ips = append(ips, ip)
		}
	}
	return ips
}

// globalUnicast6 contains the IPv6 addresses that are routed on the internet. Text such as DropletKit::Client and
// ${id::8} only looks like an address, and falls outside this prefix.
var globalUnicast6 = netip.MustParsePrefix("2000::/3")

// findPublicIPs returns the addresses in a text that a cloud could route.
func findPublicIPs(text string) []netip.Addr {
	var found []netip.Addr
	for _, word := range ipTextPattern.FindAllString(vrrpconf.StripMachineAddresses(text), -1) {
		a, err := netip.ParseAddr(word)
		if err == nil && a.IsGlobalUnicast() && !config.IsPrivate(a) && (a.Is4() || globalUnicast6.Contains(a)) {
			found = append(found, a)
		}
	}
	return found
}

// removeDuplicates returns the addresses without duplicates.
func removeDuplicates(ips []netip.Addr) (all []netip.Addr) {
	for _, ip := range ips {
		if !slices.Contains(all, ip) {
			all = append(all, ip)
		}
	}
	return all
}
