"""Loads the Python examples of a page, so that tests run what the reader copies."""

import pathlib
import re
import types


def examples_of(page, kv):
    text = (pathlib.Path(__file__).parents[3] / "docs" / page).read_text()
    module = types.ModuleType(page)
    module.kv = kv
    exec("\n".join(re.findall(r"^```python\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)), vars(module))
    return module
