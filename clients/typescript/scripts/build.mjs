// Builds dist/ from src/, the OpenAPI document and the JavaScript verifier. Nothing that it writes is committed.
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import process from "node:process";
import { fileURLToPath } from "node:url";

import openapiTS, { astToString } from "openapi-typescript";
import ts from "typescript";

const OPENAPI = "../../docs/reference/openapi.json";
const VERIFIER = "../../verifier/js";

process.chdir(fileURLToPath(new URL("..", import.meta.url)));
for (const dir of ["dist", "src/generated"]) rmSync(dir, { recursive: true, force: true });
mkdirSync("src/generated/verifier", { recursive: true });

const api = JSON.parse(readFileSync(OPENAPI, "utf8"));
writeFileSync("src/generated/fields.ts", fieldTables(api));
writeFileSync("src/generated/api.d.ts", astToString(await openapiTS(api, { defaultNonNullable: false })));
for (const name of readdirSync(VERIFIER)) copyAsCommonJs(name);

cpSync("src/generated", "dist/generated", { recursive: true, filter: (path) => !path.endsWith("fields.ts") });
for (const name of ["LICENSE-APACHE", "LICENSE-MIT"]) cpSync(`../../${name}`, `dist/${name}`);
process.exitCode = spawnSync(process.execPath, ["node_modules/typescript/bin/tsc"], { stdio: "inherit" }).status ?? 1;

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

function copyAsCommonJs(name) {
  const source = readFileSync(`${VERIFIER}/${name}`, "utf8").replaceAll('.mjs"', '.js"');
  const options = { fileName: "module.js", compilerOptions: { module: "commonjs", target: "es2022" } };
  const text = name.endsWith(".mjs") ? ts.transpileModule(source, options).outputText : source;
  writeFileSync(`src/generated/verifier/${name.replace(/\.m([jt]s)$/, ".$1")}`, text);
}
