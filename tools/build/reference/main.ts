/** `node tools/build/reference/main.ts FOLDER` writes the site's pages of commands, routes and metrics, from the code. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { makeProgram } from "../../../src/operate/cli/program.ts";
import { helpOf, withSubcommands } from "../help.ts";
import { table } from "./markdown.ts";
import { metricsPage } from "./metrics.ts";
import { routesPage } from "./routes.ts";

const [folder = "."] = process.argv.slice(2);

function write(name: string, text: string): void {
  mkdirSync(dirname(join(folder, name)), { recursive: true });
  writeFileSync(join(folder, name), text);
}

const helpBlock = (help: string) => `\`\`\`text\n${help}\`\`\`\n`;

const program = makeProgram();
for (const command of program.commands) {
  const sections = withSubcommands(command, `hearsay ${command.name()}`).map(
    ([words, one]) => `${one === command ? "#" : "##"} ${words}\n\n${helpBlock(helpOf(one))}`,
  );
  write(`commands/${command.name()}.md`, sections.join("\n"));
}
const commands = program.commands.map((one) => [`[hearsay ${one.name()}](${one.name()}.md)`, one.summary()]);
write(
  "commands/index.md",
  `# Commands\n\n${table(["Command", "Purpose"], commands)}\n## hearsay\n\n${helpBlock(helpOf(program))}`,
);

write("routes.md", routesPage());
write("metrics.md", metricsPage());
