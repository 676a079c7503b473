package api

import (
	"encoding/hex"
	"math"
	"regexp"
	"strings"
	"testing"
)

// measureLuminance returns the relative luminance of a colour such as 14683b or fff, as WCAG 2 defines it.
func measureLuminance(t *testing.T, colour string) (luminance float64) {
	t.Helper()
	if len(colour) == 3 {
		colour = regexp.MustCompile(`.`).ReplaceAllString(colour, "$0$0")
	}
	rgb, err := hex.DecodeString(colour)
	if err != nil || len(rgb) != 3 {
		t.Fatalf("%q is not a colour", colour)
	}
	for i, weight := range []float64{0.2126, 0.7152, 0.0722} {
		value := float64(rgb[i]) / 255
		if value <= 0.04045 {
			luminance += weight * value / 12.92
		} else {
			luminance += weight * math.Pow((value+0.055)/1.055, 2.4)
		}
	}
	return luminance
}

// TestPageContrast: in both colour schemes, text has a contrast of 4.5 on each background, and solid bars have 3 on their track.
func TestPageContrast(t *testing.T) {
	light, dark, _ := strings.Cut(pageCSS, "prefers-color-scheme: dark")
	for scheme, css := range map[string]string{"light": light, "dark": dark} {
		colours := map[string]string{}
		for _, match := range regexp.MustCompile(`--([\w-]+): #(\w+)`).FindAllStringSubmatch(css, -1) {
			colours[match[1]] = match[2]
		}
		check := func(ink, background string, least float64) {
			a, b := measureLuminance(t, colours[ink])+0.05, measureLuminance(t, colours[background])+0.05
			if contrast := max(a/b, b/a); contrast < least {
				t.Errorf("%s: %s on %s has a contrast of %.1f, want %.1f", scheme, ink, background, contrast, least)
			}
		}
		for _, ink := range []string{"text", "quiet", "brand", "ok", "warning", "degraded"} {
			for _, background := range []string{"page", "card", "track", "ok-card", "warning-card", "degraded-card"} {
				check(ink, background, 4.5)
			}
		}
		check("held", "track", 3)
		check("outage", "track", 3)
	}
}
