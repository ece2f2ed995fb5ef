"""The calls of the HTTP API, from which both clients derive their methods. See _steps.py."""
