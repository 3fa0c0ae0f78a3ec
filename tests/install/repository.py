"""A git repository with a copy of the sources, for tests that install tenure from a URL."""
import pathlib
import shutil
import subprocess

SOURCE = pathlib.Path(__file__).resolve().parents[2]
FOR_PIP = ["pyproject.toml", "setup.py", "README.md", "LICENSE", "python", "CMakeLists.txt",
           "include", "packaging", "src"]


def run(*words, **more):
    """Runs a command to its end. `stdout` of the result has both of its outputs."""
    return subprocess.run([str(word) for word in words], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False, **more)


def publish(folder, names):
    """Commits these files and folders of the sources to the branch main. Returns the URL."""
    folder.mkdir()
    for name in names:
        if (SOURCE / name).is_dir():
            shutil.copytree(SOURCE / name, folder / name,
                            ignore=shutil.ignore_patterns("__pycache__"))
        else:
            shutil.copy(SOURCE / name, folder)
    for words in ("init -b main", "add .", "commit -m sources"):
        done = run("git", "-c", "user.name=test", "-c", "user.email=test@tenure.invalid", "-c",
                   "commit.gpgsign=false", *words.split(), cwd=folder)
        if done.returncode != 0:
            raise RuntimeError(done.stdout)
    return folder.as_uri()
