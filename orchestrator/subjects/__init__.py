"""One folder for each subject of `states.subjects.SUBJECTS`. The core finds a subject's parts by the names of its files.

`docs/internals/extending.md` lists these files, and what each may export.
"""

from functools import partial

from states import subjects

exported_by_subjects = partial(subjects.exported_by_subjects, parent=__name__)
