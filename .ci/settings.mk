# What Makefile and test/Makefile share.

ifneq ($(shell uname -s),Linux)
$(error buoy needs Linux, and this is $(shell uname -s). Use a container: docker run --rm -it -v "$$PWD":/buoy -w /buoy golang make demo test)
endif

# HAProxy lives in /usr/sbin, which is not in every user's PATH.
export PATH := $(PATH):/usr/sbin:/sbin

# Go fetches the toolchain that go.mod names, unless GOTOOLCHAIN=local forbids that. make overrides that setting only if
# this machine's Go is too old to build buoy.
ifeq ($(shell GOTOOLCHAIN=local go list -m 2>/dev/null),)
export GOTOOLCHAIN = auto
endif

# Git refuses a clone that another user owns, such as one that is mounted in a container, and Go then refuses to build. Whoever
# runs make trusts the clone already. If Git still cannot read it, buoy is built without the name of its commit.
TRUST_CLONE = GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=safe.directory GIT_CONFIG_VALUE_0='*'
BUILDVCS    = $(shell $(TRUST_CLONE) git rev-parse HEAD >/dev/null 2>&1 || echo -buildvcs=false)
VERSION    ?= $(shell $(TRUST_CLONE) git describe --tags --always --dirty 2>/dev/null || echo unknown)

# Go compiles each package anew for each set of flags. So all targets build without cgo and with -trimpath, as a release
# does, and share one cache. Only the race detector needs cgo.
export CGO_ENABLED = 0
# With GOGC=400, the compiler and the linker collect garbage less often.
GOBUILD = $(TRUST_CLONE) GOGC=400 go build -trimpath $(BUILDVCS)
# `make lint` vets.
GOTEST = go test -trimpath -vet=off -count=1
# Many tests wait, so more of them run at a time than there are processors.
AT_ONCE = $(shell echo $$(($$(nproc) * 3)))
