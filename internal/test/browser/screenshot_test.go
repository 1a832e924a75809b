package browser

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"slices"

	"github.com/chromedp/chromedp"

	"bfsd/internal/test/kit"
)

var (
	screenshotFile = flag.String("screenshot", "", "save the status page for the manual in this `file`")
	diagramFile    = flag.String("diagram", "", "save the live diagram for the manual in this `file`")
)

// paletteSize is the number of colours in the picture. The repository keeps every version of it.
const paletteSize = 256

// screenshot stops the page's updates, and saves it down to the table of gateways. The picture
// shows the usual directories in place of dir.
func (b *browser) screenshot(path, dir string) {
	b.t.Helper()
	evaluate[bool](b, fmt.Sprintf(`show = () => {};
		const texts = document.createTreeWalker(document.querySelector("#findings"), NodeFilter.SHOW_TEXT);
		while (texts.nextNode()) {
			const text = texts.currentNode;
			text.data = text.data.replace("--dir " + %q, "--dir /var/lib/bfsd").replaceAll(%[1]q, "/etc/bfsd");
		}
		true`, dir))
	b.savePicture(path, "#gateways")
}

// savePicture saves the page from its top to the end of the first element that a selector matches.
func (b *browser) savePicture(path, last string) {
	b.t.Helper()
	height := evaluate[int](b, fmt.Sprintf(`Math.ceil(document.querySelector(%q).getBoundingClientRect().bottom) + 16`, last))
	captured, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
	kit.Must(b.t, err)
	page, err := png.Decode(bytes.NewReader(captured))
	kit.Must(b.t, err)

	top := image.Rect(0, 0, page.Bounds().Dx(), height)
	picture := image.NewPaletted(top, commonColours(page, top))
	draw.Draw(picture, top, page, image.Point{}, draw.Src)
	var file bytes.Buffer
	encoder := png.Encoder{CompressionLevel: png.BestCompression}
	kit.Must(b.t, encoder.Encode(&file, picture))
	kit.Write(b.t, path, file.String(), 0o644)
}

// commonColours returns the most frequent colours in a part of a picture, at most paletteSize.
func commonColours(picture image.Image, part image.Rectangle) color.Palette {
	pixels := map[color.Color]int{}
	for y := part.Min.Y; y < part.Max.Y; y++ {
		for x := part.Min.X; x < part.Max.X; x++ {
			pixels[picture.At(x, y)]++
		}
	}
	colours := slices.SortedFunc(maps.Keys(pixels), func(a, b color.Color) int {
		return cmp.Compare(pixels[b], pixels[a])
	})
	return colours[:min(len(colours), paletteSize)]
}
