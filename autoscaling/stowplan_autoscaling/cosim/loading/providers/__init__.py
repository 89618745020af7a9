"""This package models the effects of clouds and add-ons that manifests do not show.

docs/reference/providers.md lists them.
"""
