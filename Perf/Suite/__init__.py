"""The rows, results, tables and charts of Docs/Internals/PERFORMANCE.md. Perf/targets.py is the command."""
