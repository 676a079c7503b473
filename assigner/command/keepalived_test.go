package command

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/digitalocean/godo"
	"golang.org/x/oauth2"
)

// The programs that keepalived's notify_master called, as published except for the addresses of the API and of the
// metadata service.

// blogAssignIP is the Go program of the blog post whose setup buoy replaces. It prints errors and exits with 0
// nevertheless. The test binary runs it under the name assign-ip.
func blogAssignIP() {
	yamlFile, err := os.ReadFile(os.Getenv("DO_CONFIG_FILE"))
	if err != nil {
		fmt.Printf("IO error: %s\n", err)
		return
	}
	token, _ := strings.CutPrefix(strings.TrimSpace(string(yamlFile)), "apiToken: ")
	oauthClient := oauth2.NewClient(context.Background(), oauth2.StaticTokenSource(&oauth2.Token{AccessToken: token}))
	client := godo.NewClient(oauthClient)
	client.BaseURL, _ = url.Parse(os.Getenv("API"))
	ip := os.Args[1]
	dropletID, err := strconv.Atoi(os.Args[2])
	if err != nil {
		fmt.Printf("Argument error: %s\n", err)
		return
	}
	if _, _, err = client.FloatingIPActions.Assign(context.Background(), ip, dropletID); err != nil {
		fmt.Printf("API error: %s\n", err)
	} else {
		fmt.Println("IP assigned")
	}
}
