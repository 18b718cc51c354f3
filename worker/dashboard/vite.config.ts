/**
 * Builds the dashboard into three files, which worker/routes/dashboard.ts serves. Their names are fixed, so browsers
 * detect a new version by ETag.
 */
import { resolve } from 'node:path';
import { defineConfig } from 'vite';

export default defineConfig({
  root: import.meta.dirname,
  // Relative URLs work under any proxy path.
  base: './',
  build: {
    outDir: resolve(import.meta.dirname, '../../dist/coordinator/page'),
    emptyOutDir: true,
    target: 'es2023',
    modulePreload: { polyfill: false },
    // The content security policy forbids inline assets.
    assetsInlineLimit: 0,
    rolldownOptions: {
      output: { entryFileNames: 'assets/app.js', assetFileNames: 'assets/[name][extname]', codeSplitting: false },
    },
  },
  oxc: { jsx: { runtime: 'automatic', importSource: 'preact' } },
});
