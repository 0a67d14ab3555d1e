// The editor shows the package's doc comments, and the manual leaves the options to them.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import ts from 'typescript';

const PACKAGE = join(__dirname, '../..');
const SOURCES = join(PACKAGE, 'src');

const entryPoints = Object.values<string>(JSON.parse(readFileSync(join(PACKAGE, 'package.json'), 'utf8')).exports)
  .filter((file) => file.endsWith('.js'))
  .map((file) => join(PACKAGE, file.replace('dist/', '').replace(/\.js$/, '.ts')));
const { config } = ts.readConfigFile(join(PACKAGE, 'tsconfig.json'), ts.sys.readFile);
const program = ts.createProgram(entryPoints, ts.parseJsonConfigFileContent(config, ts.sys, PACKAGE).options);
const checker = program.getTypeChecker();

/** The exports, and each type of this package that their signatures name, whether it is exported or not. */
const reached = new Set<ts.Node>();
/** The options, members, methods, functions, classes and constants among those. */
const documentable: ts.NamedDeclaration[] = [];

function isHidden(node: ts.Node): boolean {
  const { name, type } = node as Partial<ts.PropertySignature>;
  return (
    (ts.isPropertySignature(node) && type?.kind === ts.SyntaxKind.UndefinedKeyword) || // forbids a member
    ts.getJSDocTags(node).some((tag) => tag.tagName.text === 'internal') ||
    (ts.getCombinedModifierFlags(node as ts.Declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier) !== 0 ||
    (name !== undefined && (ts.isPrivateIdentifier(name) || ts.isComputedPropertyName(name)))
  );
}

function follow(symbol: ts.Symbol | undefined): void {
  const target = symbol && symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
  for (const declaration of target?.declarations ?? [])
    if (!relative(SOURCES, declaration.getSourceFile().fileName).startsWith('..')) visit(declaration);
}

function visit(node: ts.Node): void {
  // The members in a conditional type are patterns, which no caller writes or reads.
  if (ts.isBlock(node) || ts.isDecorator(node) || ts.isConditionalTypeNode(node)) return;
  if (reached.has(node) || isHidden(node)) return;
  reached.add(node);
  const isMember =
    ts.isTypeElement(node) || ts.isClassElement(node) || ts.isParameterPropertyDeclaration(node, node.parent);
  const isTopLevel = ts.isFunctionDeclaration(node) || ts.isClassDeclaration(node) || ts.isVariableDeclaration(node);
  if ((isMember || isTopLevel) && node.name) documentable.push(node);
  if (ts.isTypeReferenceNode(node)) follow(checker.getSymbolAtLocation(node.typeName));
  if (ts.isExpressionWithTypeArguments(node)) follow(checker.getSymbolAtLocation(node.expression));
  ts.forEachChild(node, (child) => void (child === (node as ts.HasExpressionInitializer).initializer || visit(child)));
}

for (const file of entryPoints)
  checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)!)!).forEach(follow);

/** An overload shares the comment of the first, and an override that of its base, as in the editor. */
function hasComment({ name }: ts.NamedDeclaration): boolean {
  return checker.getSymbolAtLocation(name!)!.getDocumentationComment(checker).length > 0;
}

function where(node: ts.NamedDeclaration): string {
  const file = node.getSourceFile();
  const { line } = file.getLineAndCharacterOfPosition(node.getStart());
  return `${relative(PACKAGE, file.fileName)}:${line + 1} ${node.name!.getText()}`;
}

test('every public option, member and method has a doc comment', () => {
  const names = documentable.map((node) => node.name!.getText());
  for (const known of ['handlerTimeoutMs', 'messagesDays', 'enqueueDelayed', 'waitForOutbox'])
    assert.ok(names.includes(known), known);
  assert.deepEqual(documentable.filter((node) => !hasComment(node)).map(where), []);
});
