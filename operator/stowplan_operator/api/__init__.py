"""This package is the asynchronous client of the API server, and knows nothing of workers or handlers.

Requests, watches, server-side apply, Events and Leases belong here, and this file imports none of them, so that the
parts without I/O load alone.
"""
