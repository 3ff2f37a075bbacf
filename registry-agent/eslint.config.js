// The linter and formatter of the web UI. `make lint` checks, and `make fmt` formats.
//
// Stylistic keeps most of the author's line breaks. Prettier, Biome and dprint choose their own,
// which breaks up the indentation of nested html`` templates.
import js from '@eslint/js';
import stylistic from '@stylistic/eslint-plugin';
import {defineConfig, globalIgnores} from 'eslint/config';
import globals from 'globals';

/** The imports and exports that UiDocument cannot inline. */
const UNSUPPORTED_MODULE_SYNTAX = [
    'ImportDeclaration[specifiers.length=0]',
    'ImportDefaultSpecifier',
    'ImportExpression',
    'ImportNamespaceSpecifier',
    'ExportAllDeclaration',
    'ExportDefaultDeclaration',
    'ExportNamedDeclaration[declaration.kind="let"]',
    'ExportSpecifier',
].map(selector => ({selector, message: 'UiDocument does not support this import or export.'}));

export default defineConfig(
    globalIgnores(['target', '**/vendor']),
    js.configs.recommended,
    stylistic.configs.customize({indent: 4, semi: true, braceStyle: '1tbs', jsx: false}),
    {
        rules: {
            'curly': 'error',
            'eqeqeq': 'error',
            'no-var': 'error',
            'prefer-const': 'error',
            '@stylistic/arrow-parens': ['error', 'as-needed'],
            '@stylistic/list-style': ['error', {
                overrides: {'{}': {singleLine: {spacing: 'never'}}},
            }],
            '@stylistic/max-len': ['error', 100],
            '@stylistic/multiline-ternary': 'off',
            '@stylistic/operator-linebreak': ['error', 'before', {overrides: {'=': 'after'}}],
        },
    },
    {
        files: ['src/main/**/*.js'],
        languageOptions: {globals: globals.browser},
        rules: {
            // Otherwise, an undeclared variable named `status` or `name` would pass as a global.
            'no-restricted-globals': ['error', 'close', 'event', 'name', 'open', 'status'],
            'no-restricted-syntax': ['error', ...UNSUPPORTED_MODULE_SYNTAX],
        },
    },
    {files: ['src/test/**/*.js'], languageOptions: {globals: globals.nodeBuiltin}},
);
