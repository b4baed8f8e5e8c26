"""The rows, results, tables and charts of Docs/PERFORMANCE.md. Perf/targets.py is the command."""
