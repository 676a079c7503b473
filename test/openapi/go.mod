module github.com/buoy-lb/buoy/test/openapi

go 1.27.0

require github.com/getkin/kin-openapi v0.154.0

require (
	github.com/go-openapi/jsonpointer v1.0.6 // indirect
	github.com/santhosh-tekuri/jsonschema/v6 v6.0.3 // indirect
	go.yaml.in/yaml/v4 v4.0.0 // indirect
	golang.org/x/text v0.45.0 // indirect
)
