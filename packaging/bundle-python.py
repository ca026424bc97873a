"""Prints the modules of a Python package as one module. Usage: python3 packaging/bundle-python.py PACKAGE

The modules then share one namespace. So they must import each other as `from .module import name`, and no two may
give a name different meanings.
"""

from __future__ import annotations

import ast
import collections
import graphlib
import pathlib
import sys
import textwrap
from collections.abc import Iterable, Iterator

ENTRY = "__init__"


class Module:
    def __init__(self, path: pathlib.Path) -> None:
        self._path = path
        self._lines = path.read_text(encoding="utf-8").splitlines()
        self._tree = ast.parse("\n".join(self._lines))
        self.doc = ast.get_docstring(self._tree) or sys.exit(f"{path} has no docstring")
        self.needs: list[str] = []
        # A pair is `from MODULE import NAME`, or `import NAME` if its module is empty.
        self.imports: set[tuple[str, str]] = set()
        head, *self._rest = self._tree.body
        while self._rest and self._take_import(self._rest[0]):
            head = self._rest.pop(0)
        self.code = "\n".join(self._lines[head.end_lineno:]).strip()
        for node in (node for statement in self._rest for node in ast.walk(statement)):
            if isinstance(node, ast.ImportFrom) and node.level:
                sys.exit(f"{path}:{node.lineno}: move this import to the top")

    def _take_import(self, node: ast.stmt) -> bool:
        if isinstance(node, ast.If):
            is_own = all(isinstance(each, ast.ImportFrom) and each.level for each in node.body + node.orelse)
            return is_own and ast.unparse(node.test) == "TYPE_CHECKING"
        if not isinstance(node, (ast.Import, ast.ImportFrom)):
            return False
        if any(alias.asname for alias in node.names):
            sys.exit(f"{self._path}:{node.lineno}: an import must not rename")
        if isinstance(node, ast.Import):
            self.imports |= {("", alias.name) for alias in node.names}
        elif node.level:
            self.needs.append(node.module or sys.exit(f"{self._path}:{node.lineno}: import the names of that module"))
        else:
            self.imports |= {(node.module or "", alias.name) for alias in node.names if alias.name != "TYPE_CHECKING"}
        return True

    def meanings(self) -> Iterator[tuple[str, str]]:
        """Yields each global name with its origin."""
        for module, name in self.imports:
            yield name.partition(".")[0], module or "an import"
        for node in self._rest:
            if isinstance(node, (ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)):
                yield node.name, self._path.name
                continue
            for part in ast.walk(node):
                if isinstance(part, ast.Name) and isinstance(part.ctx, ast.Store):
                    yield part.id, self._path.name


def check_names(modules: Iterable[Module]) -> None:
    origins: dict[str, str] = {}
    for module in modules:
        for name, origin in module.meanings():
            if origins.setdefault(name, origin) != origin:
                sys.exit(f"{name} comes from both {origins[name]} and {origin}: rename one")


def import_lines(modules: Iterable[Module]) -> Iterator[str]:
    names = collections.defaultdict(list)
    for source, name in sorted({pair for module in modules for pair in module.imports}):
        names[source].append(name)
    yield from (f"from __future__ import {name}" for name in names.pop("__future__", []))
    yield from (f"import {name}" for name in names.pop("", []))
    for source, each in names.items():
        yield textwrap.fill(f"from {source} import ({', '.join(each)})", 120, subsequent_indent="    ")


def bundle(package: pathlib.Path) -> str:
    modules = {path.stem: Module(path) for path in sorted(package.glob("*.py"))}
    check_names(modules.values())
    entry = modules.pop(ENTRY)
    parts = [f'"""{entry.doc}\n"""\n\n' + "\n".join(import_lines([entry, *modules.values()]))]
    for name in graphlib.TopologicalSorter({name: module.needs for name, module in modules.items()}).static_order():
        heading = "\n".join(f"# {line}".rstrip() for line in [f"{name}.py", *modules[name].doc.splitlines()])
        parts.append(f"{heading}\n\n\n{modules[name].code}")
    return "\n\n\n".join([*parts, entry.code])


print(bundle(pathlib.Path(sys.argv[1])))
