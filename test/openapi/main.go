// Command openapi checks the JSON value on its standard input against DigitalOcean's description of its API. The tests of
// assigner/dotest build and run it. It is a module of its own, so that the quick suite need not compile its libraries.
//
//	openapi FILE METHOD PATH STATUS  # the value is an answer
//	openapi FILE droplet             # the value is a droplet
//
// The exit status is 1 if the value differs from the description, and 2 if it cannot be compared.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"

	"github.com/getkin/kin-openapi/openapi3"
)

func main() {
	schema, err := loadSchema(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	if err := checkInput(schema); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// loadSchema returns the part of the description that the arguments name.
func loadSchema(args []string) (*openapi3.Schema, error) {
	wantsDroplet := len(args) == 2 && args[1] == "droplet"
	if !wantsDroplet && len(args) != 4 {
		return nil, errors.New("usage: openapi FILE METHOD PATH STATUS, or openapi FILE droplet")
	}
	doc, err := openapi3.NewLoader().LoadFromFile(args[0])
	if err != nil {
		return nil, err
	}
	droplet, err := findDropletSchema(doc)
	if err != nil {
		return nil, err
	}
	// In the description next_backup_window is nullable in only one branch of its allOf, but the API sends null for
	// droplets without backups.
	for _, branch := range droplet.Properties["next_backup_window"].Value.AllOf {
		branch.Value.Nullable = true
	}
	if wantsDroplet {
		return droplet, nil
	}
	status, err := strconv.Atoi(args[3])
	if err != nil {
		return nil, err
	}
	return findAnswerSchema(doc, args[1], args[2], status)
}

// findAnswerSchema returns the description of one answer, or the default answer if the status has none.
func findAnswerSchema(doc *openapi3.T, method, path string, status int) (*openapi3.Schema, error) {
	item := doc.Paths.Value(path)
	if item == nil || item.GetOperation(method) == nil {
		return nil, fmt.Errorf("%s %s is not described", method, path)
	}
	responses := item.GetOperation(method).Responses
	ref := responses.Status(status)
	if ref == nil {
		ref = responses.Default()
	}
	if ref == nil || ref.Value.Content["application/json"] == nil {
		return nil, fmt.Errorf("%s %s: no JSON answer is described for %d", method, path, status)
	}
	return ref.Value.Content["application/json"].Schema.Value, nil
}

// findDropletSchema returns the second branch of "null or a droplet" in an address.
func findDropletSchema(doc *openapi3.T) (*openapi3.Schema, error) {
	schema, err := findAnswerSchema(doc, "GET", "/v2/reserved_ips/{reserved_ip}", http.StatusOK)
	if err != nil {
		return nil, err
	}
	return schema.Properties["reserved_ip"].Value.Properties["droplet"].Value.AnyOf[1].Value, nil
}

func checkInput(schema *openapi3.Schema) error {
	var value any
	if err := json.NewDecoder(os.Stdin).Decode(&value); err != nil {
		return err
	}
	return schema.VisitJSON(value, openapi3.VisitAsResponse(), openapi3.EnableFormatValidation(),
		openapi3.WithStringFormatValidator("ipv4", openapi3.NewIPValidator(true)),
		openapi3.WithStringFormatValidator("ipv6", openapi3.NewIPValidator(false)),
		openapi3.WithStringFormatValidator("uuid", openapi3.NewRegexpFormatValidator(openapi3.FormatOfStringForUUIDOfRFC4122)),
		openapi3.WithStringFormatValidator("date-time", openapi3.NewRegexpFormatValidator(openapi3.FormatOfStringDateTime)))
}
