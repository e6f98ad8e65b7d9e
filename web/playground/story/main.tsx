import { render } from "preact";
import { App } from "./app.tsx";

const page = document.getElementById("page")!;
page.textContent = "";
render(<App />, page);
