/** Reads the colours of pictures, with the browser as the decoder. */
import { readFileSync } from "node:fs";
import type { Page } from "playwright-core";

/** Presses the button that saves the overlay. Resolves with the file's name and bytes. */
export async function savedPicture(page: Page): Promise<{ readonly name: string; readonly png: Buffer }> {
  const [download] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("button", { name: "Save as a picture" }).press("Enter"),
  ]);
  return { name: download.suggestedFilename(), png: readFileSync(await download.path()) };
}

/** How many pixels have each of these colours, such as `#ffffff`, in the upper `share` of a picture. */
export async function countColors(page: Page, png: Buffer, colors: readonly string[], share = 1): Promise<number[]> {
  return page.evaluate(`(async () => {
    const bytes = Uint8Array.from(atob("${png.toString("base64")}"), (letter) => letter.charCodeAt(0));
    const image = await createImageBitmap(new Blob([bytes]));
    const pen = new OffscreenCanvas(image.width, image.height).getContext("2d", { willReadFrequently: true });
    pen.drawImage(image, 0, 0);
    const { data } = pen.getImageData(0, 0, image.width, Math.floor(image.height * ${share}));
    const wanted = ${JSON.stringify(colors)}.map((color) => parseInt(color.slice(1), 16));
    const counts = wanted.map(() => 0);
    for (let i = 0; i < data.length; i += 4) {
      const at = wanted.indexOf((data[i] << 16) | (data[i + 1] << 8) | data[i + 2]);
      if (at >= 0) counts[at]++;
    }
    return counts;
  })()`);
}
