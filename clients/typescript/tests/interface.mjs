// Describes the installed package's types. To record a release, run it where that release and TypeScript are installed:
//
//     node tests/interface.mjs > tests/released/VERSION.json
import { createRequire } from "node:module";
import process from "node:process";
import { fileURLToPath } from "node:url";

import ts from "typescript";

const require = createRequire(import.meta.url);
/** Deep enough for the fields of a step. Below that, the gateway's OpenAPI document is checked on its own. */
const DEPTH = 2;

/** For each exported name and public member: `in`, the forms that callers may pass, and `out`, those that they get. */
export function describe() {
  const files = ["raftbank", "raftbank/testing"].map((name) => require.resolve(name).replace(/js$/, "d.ts"));
  const options = { strict: true, module: ts.ModuleKind.NodeNext, target: ts.ScriptTarget.ESNext, types: [] };
  const program = ts.createProgram(files, options);
  const checker = program.getTypeChecker();
  const found = {};
  const isOwn = ({ declarations = [] }) =>
    !declarations.some((each) => program.isSourceFileDefaultLibrary(each.getSourceFile()) && !ts.isMappedTypeNode(each));
  const membersOf = (type) => type.getProperties().filter((each) => isOwn(each) && !/^(#|__)/.test(each.name));

  /** Lists `path: type` for each alternative, `path` for each field, and `path?` if the field is optional. */
  function formsOf(type, path, depth = DEPTH) {
    if (type.isUnion()) return type.types.flatMap((each) => formsOf(each, path, depth));
    const isObject = type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection);
    if (!isObject) return [`${path}: ${checker.typeToString(type)}`];
    if (type.symbol?.name === "EventStream") {
      return [`${path}.cursor`, ...formsOf(type.getBaseTypes()[0], path, depth)];
    }
    if (/^(Promise|AsyncGenerator|Paged|(Readonly)?Array)$/.test(type.symbol?.name)) {
      return [`${path}: ${type.symbol.name}`, ...formsOf(checker.getTypeArguments(type)[0], `${path}[]`, depth)];
    }
    if (type.symbol && !isOwn(type.symbol)) return [`${path}: ${type.symbol.name}`];
    const op = type.getProperty("op");
    const base = op ? `${path}<${checker.getTypeOfSymbol(op).value}>` : path;
    return [`${base}: object`, ...(depth === 0 ? [] : membersOf(type).flatMap((member) => [
      `${base}.${member.name}${member.flags & ts.SymbolFlags.Optional ? "?" : ""}`,
      ...formsOf(checker.getTypeOfSymbol(member), `${base}.${member.name}`, depth - 1),
    ]))];
  }

  function parametersOf(signature) {
    return signature.parameters.flatMap((parameter, at) => {
      const type = checker.getTypeOfSymbol(parameter);
      const isOptional = at >= signature.minArgumentCount;
      // A write takes its one argument as a list.
      const argument = checker.isTupleType(type) ? checker.getTypeArguments(type)[0] : type;
      return [`${at}${isOptional ? "?" : ""}`, ...formsOf(argument, at)];
    });
  }

  function record(name, type) {
    const calls = type.getCallSignatures();
    const results = calls.length > 0 ? calls.map((each) => each.getReturnType()) : [type];
    const inputs = [...calls, ...type.getConstructSignatures()].flatMap(parametersOf);
    found[name] = { in: distinct(inputs), out: distinct(results.flatMap((each) => formsOf(each, "", 1))) };
  }

  for (const file of files) {
    const exports = checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)));
    const names = new Set(exports.map(({ name }) => name));
    for (const exported of exports) {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
      found[exported.name] = { in: [], out: [] };
      if (symbol.flags & ts.SymbolFlags.Value) record(exported.name, checker.getTypeOfSymbol(symbol));
      if (!(symbol.flags & ts.SymbolFlags.Class)) continue;
      const instance = checker.getDeclaredTypeOfSymbol(symbol);
      const bases = instance.getBaseTypes().map((base) => base.symbol.name);
      found[exported.name].out = bases.filter((name) => names.has(name)).map((name) => `extends ${name}`);
      for (const member of membersOf(instance)) {
        record(`${exported.name}.${member.name}`, checker.getTypeOfSymbol(member));
      }
    }
  }
  return found;
}

/** What is optional can also be `undefined`. */
function distinct(forms) {
  const isImplied = (form) => form.endsWith(": undefined") && forms.includes(form.replace(": undefined", "?"));
  return [...new Set(forms)].filter((form) => !isImplied(form));
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const rows = Object.entries(describe()).map(([name, forms]) => `${JSON.stringify(name)}: ${JSON.stringify(forms)}`);
  console.log(`{\n${rows.sort().join(",\n")}\n}`);
}
