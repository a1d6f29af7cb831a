// Lints and type-checks the scripts of verify.html and of a link's page. A page joins its scripts, so they are checked as one program.
// ops/lint/run.sh starts this at the top of the checkout. With --fix, ESLint repairs what it can.
import { readdirSync } from 'node:fs';
import js from '@eslint/js';
import { ESLint } from 'eslint';
import ts from 'typescript';

const FOLDER = 'site-agent/serve/verifier';
// Those that are older than the lints, like the files in exempt.txt. They are read only for their names and types. Nothing is added.
const EXEMPT = ['blake3', 'bytes', 'compat', 'entries', 'export', 'page', 'proof', 'recording', 'verify'];

const path = (name) => `${FOLDER}/${name}`;
const scriptsIn = (folder) => readdirSync(folder).filter((name) => name.endsWith('.js')).map((name) => `${folder}/${name}`);
const all = scriptsIn(FOLDER);
const exempt = EXEMPT.map((name) => path(`${name}.js`));
const checked = all.filter((file) => !exempt.includes(file));
const ofLink = [...scriptsIn('ops/web/src/player/common'), ...scriptsIn(path('link'))];
// This one is older than the lints of its folder.
const checkedOfLink = ofLink.filter((file) => file !== path('link/check.js'));
// Or a new file could take the place, and the exemption, of an old one.
const gone = exempt.filter((file) => !all.includes(file)).map((file) => `ops/lint/verifier.js names ${file}, which is gone\n`);

function typeErrors(joined, checked, strict) {
  const options = {
    allowJs: true,
    checkJs: true,
    noEmit: true,
    strict,
    // Parameters need no types, so that the page stays short enough to read.
    noImplicitAny: false,
    target: ts.ScriptTarget.ES2024,
    types: [],
  };
  // An `export` would give a file a scope of its own.
  const readFile = (name) => ts.sys.readFile(name)?.replaceAll(/^export /gm, '');
  const program = ts.createProgram(joined, options, Object.assign(ts.createCompilerHost(options), { readFile }));
  const found = checked.flatMap((file) => ts.getPreEmitDiagnostics(program, program.getSourceFile(file)));
  const host = { getCanonicalFileName: (name) => name, getCurrentDirectory: () => process.cwd(), getNewLine: () => '\n' };
  return ts.formatDiagnostics(found, host);
}

async function lints() {
  const eslint = new ESLint({
    fix: process.argv.includes('--fix'),
    overrideConfigFile: true,
    overrideConfig: [
      js.configs.recommended,
      {
        languageOptions: { sourceType: 'script' },
        linterOptions: { reportUnusedDisableDirectives: 'error' },
        // ESLint sees one file at a time. TypeScript finds the names that no file declares.
        rules: { 'no-undef': 'off', 'no-unused-vars': ['error', { vars: 'local' }] },
      },
      { files: ['ops/web/**'], languageOptions: { sourceType: 'module' } },
    ],
  });
  const results = await eslint.lintFiles([...checked, ...checkedOfLink]);
  await ESLint.outputFixes(results);
  return (await eslint.loadFormatter()).format(results);
}

// The server writes every element that these scripts look for, so none is null.
const linkErrors = typeErrors([...all.filter((file) => file !== path('page.js')), ...ofLink], checkedOfLink, false);
const problems = [...gone, await lints(), typeErrors(all, checked, true), linkErrors].join('');
process.stderr.write(problems);
process.exitCode = problems ? 1 : 0;
