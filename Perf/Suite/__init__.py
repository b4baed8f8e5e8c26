"""The rows, results, tables and charts of RESULTS.md and PERFORMANCE.md. Perf/targets.py is the command."""
