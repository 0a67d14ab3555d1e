# input: what the black-box tests of files, times and configuration start from.
"""Samples, and the command line tests' helpers."""

PUBLISH = ("publish", "--type", "pedido.criado", "--origin", "loja")


def request(name, **more):
    return {"tipo": "pedido.criado", "origem": "loja", "payload": {"pedido": name}, **more}


def type_yaml(name, rule="manter"):
    return f"tipo: {name}\nversao: 1.0.0\ndescricao: Ação\nschema:\n  properties:\n    id: {{type: string, x-redacao: {rule}}}\n"


def windows(text, encoding="utf-8"):
    """As Notepad or PowerShell saves it: a byte order mark and CRLF."""
    return ("\ufeff" + text.replace("\n", "\r\n")).encode(encoding)


def ok(outcome):
    assert outcome.status == 0, outcome
    return outcome
