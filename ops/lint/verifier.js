// Lints and type-checks the scripts of verify.html. The page joins them, so they share one scope and are checked as one program.
// ops/lint/run.sh starts this at the top of the checkout. With --fix, ESLint repairs what it can.
import { readdirSync } from 'node:fs';
import js from '@eslint/js';
import { ESLint } from 'eslint';
import ts from 'typescript';

const FOLDER = 'site-agent/serve/verifier';
// Those that are older than the lints, like the files in exempt.txt. They are read only for their names and types. Nothing is added.
const EXEMPT = ['blake3', 'bytes', 'compat', 'entries', 'export', 'page', 'proof', 'recording', 'verify'];

const path = (name) => `${FOLDER}/${name}`;
const all = readdirSync(FOLDER).filter((name) => name.endsWith('.js')).map(path);
const exempt = EXEMPT.map((name) => path(`${name}.js`));
const checked = all.filter((file) => !exempt.includes(file));

// Or a new file could take the place, and the exemption, of an old one.
const gone = exempt.filter((file) => !all.includes(file)).map((file) => `ops/lint/verifier.js names ${file}, which is gone\n`);

function typeErrors() {
  const program = ts.createProgram(all, {
    allowJs: true,
    checkJs: true,
    noEmit: true,
    strict: true,
    // Parameters need no types, so that the page stays short enough to read.
    noImplicitAny: false,
    target: ts.ScriptTarget.ES2024,
    types: [],
  });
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
    ],
  });
  const results = await eslint.lintFiles(checked);
  await ESLint.outputFixes(results);
  return (await eslint.loadFormatter()).format(results);
}

const problems = [...gone, await lints(), typeErrors()].join('');
process.stderr.write(problems);
process.exitCode = problems ? 1 : 0;
