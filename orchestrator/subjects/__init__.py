"""One folder for each subject of `states.subjects.SUBJECTS`. The core finds a subject's parts by the names of its files.

| file          | exports                                     |
|---------------|---------------------------------------------|
| `section.py`  | its section of cluster.toml                 |
| `validate.py` | `mistakes(config)`: what is wrong there     |
| `layers.py`   | how its layers are read, started, stopped   |
| `steps.py`    | `CALLS`: how its steps are carried out      |
| `probe.py`    | `PROBES`: what is asked beside a look       |
"""

from functools import partial

from states import subjects

exported_by_subjects = partial(subjects.exported_by_subjects, parent=__name__)
