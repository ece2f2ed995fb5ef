package main

import (
	"fmt"
	"html"
	"slices"
	"strings"
)

// The picture has two columns of panels. The lengths are in pixels.
const (
	pictureMargin = 20
	panelWidth    = 430
	panelHeight   = 128 // has room for four bars
	barsTop       = 40  // leaves room for the caption and the unit
	barsLeft      = 134 // leaves room for the names of the servers
	longestBar    = 150 // leaves room for a figure with a caveat
	barHeight     = 13
	barPitch      = 19
)

// pictureStyle gives the picture its own background, because an image cannot see the theme that a
// reader has chosen on GitHub.
const pictureStyle = `<style>
text { font: 13px system-ui, "Segoe UI", Helvetica, Arial, sans-serif; fill: #1f2328 }
.caption { font-weight: 600 }
.note { font-size: 12px; fill: #59636e }
.card { fill: #f6f8fa; stroke: #d1d9e0 }
.ours { fill: #0a7568 }
.rival { fill: #818b98 }
</style>
`

// drawPicture returns an SVG with a panel for each contest that has a caption.
func drawPicture(contests []contest) string {
	panels := slices.DeleteFunc(slices.Clone(contests), func(c contest) bool { return c.caption == "" })
	width := 2*panelWidth + pictureMargin
	height := (len(panels)+1)/2*panelHeight + 2*pictureMargin

	var svg strings.Builder
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d">`+"\n", width, height)
	svg.WriteString("<!-- Generated from bench/results by \"make bench-render\". -->\n" + pictureStyle)
	fmt.Fprintf(&svg, `<rect class="card" x="0.5" y="0.5" width="%d" height="%d" rx="6"/>`+"\n", width-1, height-1)
	for i, c := range panels {
		fmt.Fprintf(&svg, `<g transform="translate(%d %d)">`+"\n", pictureMargin+i%2*panelWidth, pictureMargin+i/2*panelHeight)
		svg.WriteString(c.drawPanel() + "</g>\n")
	}
	svg.WriteString(drawText("note", pictureMargin, float64(height-pictureMargin+4), describeSetups(panels)))
	return svg.String() + "</svg>\n"
}

// drawPanel returns the bars of a contest. They begin at zero, and share one linear scale.
func (c contest) drawPanel() string {
	direction := " (less is better)"
	if c.higherIsBetter {
		direction = " (more is better)"
	}
	panel := drawText("caption", 0, 12, c.caption) + drawText("note", 0, 30, c.unit+direction)

	bars := slices.Concat(c.entries, c.extraBars)
	var highest float64
	for _, e := range bars {
		highest = max(highest, e.value)
	}
	for i, e := range bars {
		top := float64(barsTop + i*barPitch)
		baseline := top + barHeight - 2
		panel += drawText("server", 0, baseline, e.server)

		var length float64
		if e.value > 0 {
			length = longestBar * e.value / highest
			class := "rival"
			if e.server == gopush.label {
				class = "ours"
			}
			panel += fmt.Sprintf(`<rect class="%s" x="%d" y="%.0f" width="%.1f" height="%d"/>`+"\n", class, barsLeft, top, length, barHeight)
		}
		panel += drawText("figure", barsLeft+length+6, baseline, e.String())
	}
	return panel
}

func drawText(class string, x, y float64, text string) string {
	return fmt.Sprintf(`<text class="%s" x="%.0f" y="%.0f">%s</text>`+"\n", class, x, y, html.EscapeString(text))
}
