# cli: the overview fits a screen, and every command has help, an example and a sound manual page.
import functools
import re
import shlex
import shutil
import subprocess

from support import tap
from support.program import ROOT, Folder, run


@functools.lru_cache(maxsize=None)
def commands():
    """Every command as its words, from the program's own list."""
    listed = run("help", "--all").out.split("\noptions:")[0]
    return [tuple(title.split()) for title in re.findall(r"^  ([a-z-]+(?: [a-z-]+)?)(?:\s{2,}|$)", listed, re.M)]


@functools.lru_cache(maxsize=None)
def help_of(words):
    return run(*words, "--help").out


@functools.lru_cache(maxsize=None)
def page_of(*word):
    return run("help", "--man", *word).out


def examples(words):
    shown = re.search(r"^examples:\n(.*?)\n\n", help_of(words), re.M | re.S)
    return re.findall(r"^  (\S.*)$", shown.group(1) if shown else "", re.M)


def test_the_overview_fits_a_screen_and_leads_to_every_command():
    completed = re.findall(r"^    '([a-z -]+)'\) options=", run("completion", "bash").out, re.M)
    assert len(completed) > 100 and sorted(" ".join(words) for words in commands()) == sorted(completed)
    for locale in ("C.UTF-8", "pt_BR.UTF-8"):
        lines = run("--help", LC_ALL=locale).out.splitlines()
        assert len(lines) <= 23 and max(map(len, lines)) <= 80, lines
        daily, groups = lines[3:13], [line.split(None, 1) for line in lines[15:-2]]
        assert all(tuple(line[2:16].split()) in commands() for line in daily), daily
        assert {word for _, words in groups for word in words.split(", ")} == {words[0] for words in commands()}
        for name, words in groups:
            assert f"\n  {words.split(', ')[-1]} " in run("help", name).out, name


def test_every_first_word_has_an_installed_manual_page_that_is_clean_to_mandoc():
    first_words = {words[0] for words in commands()}
    installed = re.search(r"foreach word : \[(.*?)\]", (ROOT / "man/meson.build").read_text(encoding="utf-8"), re.S).group(1)
    assert set(re.findall(r"'([a-z]+)'", installed)) == first_words
    if shutil.which("mandoc") is None:
        tap.skip("mandoc is not installed")
    for word in [(), *((word,) for word in first_words)]:
        assert f'.Nd "{"".join(word)}"' not in page_of(*word), f"{word} has no summary"
        done = subprocess.run(["mandoc", "-Tlint", "-W", "warning"], input=page_of(*word), stdout=subprocess.PIPE, text=True, check=False)
        assert all("date in the future" in line for line in done.stdout.splitlines()), (word, done.stdout)


def test_a_manual_page_has_its_commands_with_their_options_and_examples():
    for words in commands():
        page = page_of(words[0])
        assert f".Nm trilha Cm {' '.join(words)}\n" in page, words
        for option in re.findall(r"^  (?:-\w, |    )--([a-z-]+)", help_of(words), re.M):
            assert f"Fl -{option}" in page or f"Fl -{option}" in page_of(), (words, option)
    assert "\n$ trilha retry 7 \\-\\-reason \\(aqhandler fixed\\(aq\n" in page_of("retry")


def test_every_command_has_an_example_of_itself():
    without = [words for words in commands() if not any("trilha " + " ".join(words) in line for line in examples(words))]
    assert not without, without


def test_every_command_has_help_in_both_languages():
    for words in commands():
        english, portuguese = run(*words, "--help"), run(*words, "--help", LC_ALL="pt_BR.UTF-8")
        assert english.status == portuguese.status == 0
        assert english.out.startswith("usage: trilha " + " ".join(words)), english
        assert portuguese.out.startswith("uso: trilha " + " ".join(words)) and portuguese.out != english.out


def printed_examples():
    """(where, line) of every command that the documents and the help texts show."""
    documents = [ROOT / "README.md", ROOT / "LEIA-ME.md", ROOT / "CONTRIBUTING.md", *sorted((ROOT / "docs").rglob("*.md"))]
    for document in documents:
        for block in re.findall(r"^```sh\n(.*?)^```", document.read_text(encoding="utf-8"), re.M | re.S):
            for line in re.findall(r"^(?:\$ )?(trilha [a-z-].*)$", block.replace("\\\n", " "), re.M):
                yield document.name, line.replace("…", "").rstrip(" &")
    for words in commands():
        for line in examples(words):
            yield " ".join(words) + " --help", line[line.index("trilha "):].rstrip(")")


def words_of(line):
    """The words of the line's first command, without what it is piped into or reads from."""
    found = []
    lexer = shlex.shlex(line, posix=True, punctuation_chars="|<>")
    lexer.whitespace_split = True  # only these characters end a word beside blanks
    for word in lexer:
        if word[0] in "|<>":
            break
        found.append(word)
    return found


def test_every_printed_example_is_understood_by_the_program():
    found = list(printed_examples())
    assert len(found) >= 50, found
    for where, line in found:
        words = words_of(re.sub(r"(https?://)[^/\s'\"]+", r"\g<1>127.0.0.1:1", line))[1:]  # no example reaches beyond loopback
        if words[:2] == ["events", "tail"] or words[0] == "serve" or any("postgresql://" in word for word in words):
            words.append("--help")  # would wait, or wants a server: --help is read with the other options
        with Folder() as folder:
            for index, word in enumerate(words):  # nothing is written outside of the scratch folder
                words[index] = word.replace("~", str(folder.path)).replace("$HOME", str(folder.path))
            outcome = folder.run(*words, TRILHA_KEYRING="", TMPDIR=str(folder.path))
        # A file that is not here is another matter; a usage error points at --help.
        assert "--help'" not in outcome.err, f"{where}: {line}\n{outcome}"


if __name__ == "__main__":
    tap.run(globals())
