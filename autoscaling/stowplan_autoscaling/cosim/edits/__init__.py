"""This package changes users' objects for a run, as --set or a proposed fix does.

The keys of --set belong here, while `questions.patches` writes the files that users apply.
"""
