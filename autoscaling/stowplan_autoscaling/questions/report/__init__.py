"""This package writes the HTML report of an answer as one file.

Its sections, charts, styles and scripts belong here.
"""
