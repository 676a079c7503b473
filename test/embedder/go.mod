// The path is not below buoy's own, so this module cannot import what is internal. go.work supplies buoy.
module example.com/embedder

go 1.27.0
