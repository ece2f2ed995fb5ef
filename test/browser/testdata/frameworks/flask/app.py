import os
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import requests
from flask import Flask, abort, flash, redirect, render_template, request, session
from flask_wtf import CSRFProtect

app = Flask(__name__)
app.secret_key = "only for tests"
CSRFProtect(app)
comments = Path("comments.txt")


@app.teardown_request
def commit(error: BaseException | None) -> None:
    if request.path == "/like":
        headers = {"X-API-Key": os.environ["GOPUSH_API_KEY"]}
        state = requests.get(os.environ["GOPUSH_URL"] + "/v1/keys/app", headers=headers)
        Path("at-commit.json").write_text(state.text)


@app.get("/login/<int:user_id>")
def login(user_id: int) -> Any:
    session.clear()
    session.permanent = True  # Flask then prolongs the session with each request.
    session["user_id"] = user_id
    return redirect("/")


@app.route("/", methods=["GET", "POST"])
def index() -> Any:
    text = request.form.get("text", "")
    if len(text) >= 3:
        comments.write_text(comments.read_text() + text + "\n")
        flash("Saved")
        return redirect("/")

    session["views"] = session.get("views", 0) + 1
    return render_template(
        "index.html",
        user=SimpleNamespace(id=7),
        comments=comments.read_text().splitlines(),
        text=text,
        bell=Path("bell.html").read_text(),
    )


@app.post("/heartbeat")
@app.post("/like")
def ok() -> str:
    return "ok"


@app.post("/private")
def private() -> Any:
    return redirect("/login?next=/private")


@app.get("/rotate")
def rotate() -> str:
    session["refresh_token"] = session.get("refresh_token", 0) + 1
    return str(session["refresh_token"])


@app.get("/job")
def job() -> str:
    notify_of_comment(42, SimpleNamespace(id=5, text="Hello"))
    live.push("page:#42", "half")
    return "ok"


