"""This package models the effects of clouds and add-ons that manifests do not show. docs/providers.md lists them."""
