package config

import (
	"errors"
	"fmt"
	"strings"

	"github.com/goccy/go-yaml"

	"github.com/buoy-lb/buoy/internal/textfile"
)

// DigitalOceanTokenPath is the configuration of the assign-ip programs for keepalived, which holds the API token.
const DigitalOceanTokenPath = "/etc/digitalocean.yaml"

// LoadDigitalOceanToken reads the API token (the key apiToken) from a file like [DigitalOceanTokenPath]. As the assign-ip
// programs do, it ignores all other keys and the file's mode. The error is an [*Error], which never contains a line of
// the file.
func LoadDigitalOceanToken(path string) (token string, err error) {
	data, err := textfile.ReadArgument(path, textfile.MaxConfig)
	if err == nil {
		token, err = parseToken(data)
	}
	if err != nil {
		return "", &Error{File: path, Err: textfile.WithoutPath(err)}
	}
	return token, nil
}

const unexpectedTextFormat = "line %d: unexpected text; wanted: apiToken: TOKEN"

func parseToken(data []byte) (string, error) {
	var old struct {
		Token string `yaml:"apiToken"`
	}
	text, err := textfile.Decode(data)
	if err != nil {
		return "", err
	}
	if _, tooDeep := tokenizeWithLimits(text); tooDeep != nil {
		return "", fmt.Errorf(unexpectedTextFormat, tooDeep.Position.Line)
	}
	if err := yaml.UnmarshalWithOptions([]byte(text), &old, yaml.AllowDuplicateMapKey()); err != nil {
		line := 0
		if syntax := yaml.Error(nil); errors.As(err, &syntax) && syntax.GetToken() != nil {
			line = syntax.GetToken().Position.Line
		}
		return "", fmt.Errorf(unexpectedTextFormat, line)
	}
	token := strings.TrimSpace(old.Token)
	if token == "" {
		return "", errors.New("has no apiToken; wanted: apiToken: TOKEN")
	}
	if err := textfile.CheckToken(token); err != nil {
		return "", fmt.Errorf("apiToken %w", err)
	}
	return token, nil
}
