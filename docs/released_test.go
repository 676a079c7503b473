package docs

// releasedLinks are the pages and headings that the supported builds name in their code, units, examples, alert rules and
// packaging. Users keep copies of those files after an upgrade, so never remove an entry.
var releasedLinks = []string{
	"aws.md",
	"benchmarks.md",
	"bridge.md",
	"by-hand.md",
	"claiming.md",
	"clouds.md",
	"clouds.md#the-address-on-the-machine",
	"command.md",
	"configuration.md",
	"configuration.md#apply-it",
	"configuration.md#keys",
	"errors.md",
	"errors.md#health-checks",
	"errors.md#start-and-stop",
	"errors.md#the-address-and-the-cloud",
	"errors.md#who-leads",
	"failures.md#a-daemon-or-its-machine",
	"failures.md#the-address-and-the-cloud",
	"failures.md#the-address-does-not-answer",
	"failures.md#the-majority-is-lost",
	"findings.md",
	"findings.md#the-installation",
	"from-keepalived.md",
	"from-keepalived.md#on-your-own-network",
	"hetzner.md",
	"hooks.md",
	"layer2.md",
	"membership.md#upgrading",
	"metrics.md",
	"moves.md#damping",
	"operations.md#maintenance",
	"operations.md#pause",
	"other-balancers.md",
	"outside.md#what-the-status-says",
	"pair.md",
	"quickstart.md",
	"security.md",
	"security.md#replace-it",
	"upgrading.md",
	"upgrading.md#while-there-are-two-releases",
}

// movedPages only redirect the readers of releasedLinks, so the index leaves them out.
var movedPages = []string{"claiming.md", "hetzner.md"}
