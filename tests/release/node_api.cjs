// release: prints what a program can name in the npm package, one fact a line.
// node node_api.cjs PACKAGE_FOLDER MODULES_FOLDER
const path = require('node:path');

const [folder, modules] = process.argv.slice(2).map((name) => path.resolve(name));
const ts = require(path.join(modules, 'typescript'));
const entries = Object.entries(require(path.join(folder, 'package.json')).exports)
  .filter(([, file]) => file.endsWith('.js'))
  .map(([name, file]) => [path.posix.join('trilha', name), path.join(folder, file.replace('dist/', '').replace(/js$/, 'ts'))]);
const program = ts.createProgram(entries.map(([, file]) => file), {
  strict: true, target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.Node16, lib: ['lib.esnext.d.ts'], types: [],
});
const checker = program.getTypeChecker();

const isOwn = (symbol) => symbol.declarations?.some((one) => one.getSourceFile().fileName.startsWith(path.join(folder, 'src')));
const isPublic = (symbol) => !/^(#|__@)/.test(symbol.name) &&
  !(ts.getCombinedModifierFlags(symbol.declarations[0]) & ts.ModifierFlags.NonPublicAccessibilityModifier);

function describe(name, type, depth) {
  for (const one of type.isUnion() ? type.types : [type]) {
    if (one.isStringLiteral()) console.log(`npm ${name} may be ${one.value}`);
    for (const signature of [...one.getCallSignatures(), ...one.getConstructSignatures()]) {
      for (let count = signature.minArgumentCount; count <= signature.parameters.length; count++) console.log(`npm ${name} takes ${count} arguments`);
    }
    for (const member of depth > 0 ? one.getProperties().filter((symbol) => isOwn(symbol) && isPublic(symbol)) : []) {
      console.log(`npm ${name}.${member.name}`);
      if (member.flags & ts.SymbolFlags.Optional) console.log(`npm ${name}.${member.name} is optional`);
      describe(`${name}.${member.name}`, checker.getTypeOfSymbol(member), depth - 1);
    }
  }
}

for (const [entry, file] of entries) {
  for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)))) {
    const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    for (const [kind, flag, typeOf] of [['value', ts.SymbolFlags.Value, 'getTypeOfSymbol'], ['type', ts.SymbolFlags.Type, 'getDeclaredTypeOfSymbol']]) {
      if (!(symbol.flags & flag)) continue;
      console.log(`npm ${entry} ${kind} ${exported.name}`);
      describe(`${entry} ${kind} ${exported.name}`, checker[typeOf](symbol), 1);
    }
  }
}
