// Builds dist/ from src/, the OpenAPI document and the JavaScript verifier. Nothing that it writes is committed.
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";

const OPENAPI = "../../docs/reference/openapi.json";
const VERIFIER = "../../verifier/js";

process.chdir(fileURLToPath(new URL("..", import.meta.url)));
// npm does not install the development dependencies of a folder that another project installs.
if (!existsSync("node_modules/openapi-typescript")) {
  const install = "npm ci --include=dev --ignore-scripts --global=false --prefix .";
  // The standard output may be that of `npm pack`, which scripts read.
  const { status } = spawnSync(install, { shell: true, stdio: ["ignore", 2, 2] });
  if (status !== 0) process.exit(status ?? 1);
}
const { default: openapiTS, astToString } = await import("openapi-typescript");
const { default: ts } = await import("typescript");

for (const dir of ["dist", "src/generated"]) rmSync(dir, { recursive: true, force: true });
mkdirSync("src/generated", { recursive: true });

const api = JSON.parse(readFileSync(OPENAPI, "utf8"), closed);
restoreUnions(api.components.schemas);
writeFileSync("src/generated/fields.ts", fieldTables(api));
writeFileSync("src/generated/api.d.ts", astToString(await openapiTS(api, { defaultNonNullable: false })));
copyVerifier("src/generated/verifier", "commonjs");

// CommonJS, with the types. Node loads it for `import` too, so that a process has one copy of each error class.
cpSync("src/generated", "dist/generated", { recursive: true, filter: (path) => !path.endsWith("fields.ts") });
for (const name of ["LICENSE-APACHE", "LICENSE-MIT"]) cpSync(`../../${name}`, `dist/${name}`);
compile();

// ES modules, for bundlers.
compile("--outDir", "dist/esm", "--module", "es2022", "--moduleResolution", "bundler", "--declaration", "false",
  "--stripInternal", "false", "--noCheck");
copyVerifier("dist/esm/generated/verifier", "es2022");
writeFileSync("dist/esm/package.json", '{ "type": "module" }\n');
const dirname = 'import { fileURLToPath } from "node:url";\n'
  + 'const __dirname = fileURLToPath(new URL(".", import.meta.url));\n';
writeFileSync("dist/esm/testing.js", dirname + readFileSync("dist/esm/testing.js", "utf8"));

// The same for runtimes that have only `fetch`.
cpSync("dist/esm", "dist/fetch", { recursive: true, filter: (path) => basename(path) !== "node" });
writeFileSync("dist/fetch/runtime.js", 'export { runtime } from "./fetch-runtime.js";\n');

function compile(...flags) {
  const { status } = spawnSync(process.execPath, ["node_modules/typescript/bin/tsc", ...flags], { stdio: "inherit" });
  if (status !== 0) process.exit(status ?? 1);
}

/** The document leaves enums and responses open for Go and Java. Here, a misspelt value or field must not compile. */
function closed(key, value) {
  if (key === "additionalProperties" && value === true) return undefined;
  return value?.["x-extensible-enum"] ? { ...value, enum: value["x-extensible-enum"] } : value;
}

/** Undoes the other simplifications, which gateway/src/api/generators.rs explains. */
function restoreUnions(schemas) {
  const named = (name) => ({ $ref: `#/components/schemas/${name}` });
  const oneOf = (name, ...variants) => (schemas[name] = { description: schemas[name].description, oneOf: variants });
  oneOf("Amount", { type: "string" }, { type: "integer" });
  oneOf("Sources", schemas.Sources, { type: "string" });
  for (const hold of [schemas.NewHold, schemas.HoldStep]) hold.properties.from = named("Sources");
  oneOf("RowResult", named("WrittenBody"), named("Problem"));
  oneOf("NewStep", ...schemas.NewStep.oneOf.map(({ $ref }) => schemas[$ref.split("/").pop()]));
  schemas.BalanceBody.allOf[1].required.push("available", "held", "local", "pending");
}

/** The fields of each request body, step and query, and whether they are required, for the checks at run time. */
function fieldTables({ paths, components: { schemas } }) {
  const fieldsOf = ({ properties: { op: _op, ...properties }, required = [] }) =>
    Object.fromEntries(Object.keys(properties).map((name) => [name, required.includes(name)]));
  const queryOf = ({ parameters = [] }) =>
    Object.fromEntries(parameters.filter((each) => each.in === "query").map((each) => [each.name, !!each.required]));
  const requests = Object.entries(schemas).filter(([, schema]) => schema.additionalProperties === false);
  const tables = {
    BODIES: requests.map(([name, schema]) => [name, fieldsOf(schema)]),
    STEPS: schemas.NewStep.oneOf.map((step) => [step.properties.op.enum[0], fieldsOf(step)]),
    QUERIES: Object.values(paths).flatMap(({ get }) => (get ? [[get.operationId, queryOf(get)]] : [])),
  };
  return Object.entries(tables)
    .map(([name, rows]) => `export const ${name} = ${JSON.stringify(Object.fromEntries(rows), null, 2)};\n`)
    .join("");
}

function copyVerifier(dir, module) {
  mkdirSync(dir, { recursive: true });
  for (const name of readdirSync(VERIFIER)) {
    const source = readFileSync(`${VERIFIER}/${name}`, "utf8").replaceAll('.mjs"', '.js"');
    const options = { fileName: "module.js", compilerOptions: { module, target: "es2022" } };
    const text = name.endsWith(".mjs") ? ts.transpileModule(source, options).outputText : source;
    writeFileSync(`${dir}/${name.replace(/\.m([jt]s)$/, ".$1")}`, text);
  }
}
