import asyncio
import contextlib
import os
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import bell
import live
import requests
from django.contrib import auth, messages
from django.contrib.auth.models import User
from django.contrib.auth.views import redirect_to_login
from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect, render
from django.urls import path
from django.views.static import serve

comments = Path("comments.txt")
View = Callable[[HttpRequest], HttpResponse]


def commit(get_response: View) -> View:
    def middleware(request: HttpRequest) -> HttpResponse:
        response = get_response(request)
        if request.path == "/like":
            headers = {"X-API-Key": os.environ["GOPUSH_API_KEY"]}
            state = requests.get(os.environ["GOPUSH_URL"] + "/v1/keys/app", headers=headers)
            Path("at-commit.json").write_text(state.text)
        return response

    return middleware


def login(request: HttpRequest, user_id: int) -> HttpResponse:
    request.session.flush()
    auth.login(request, User.objects.get_or_create(id=user_id, username=user_id)[0])
    # Signing in creates a CSRF secret. A session can outlive that cookie, so test without it.
    request.META["CSRF_COOKIE_USED"] = request.META["CSRF_COOKIE_NEEDS_UPDATE"] = False
    return redirect("/")


def index(request: HttpRequest) -> HttpResponse:
    text = request.POST.get("text", "")
    if len(text) >= 3:
        comments.write_text(comments.read_text() + text + "\n")
        messages.success(request, "Saved")
        return redirect("/")

    request.session["views"] = request.session.get("views", 0) + 1
    context = {
        "comments": comments.read_text().splitlines(),
        "text": text,
        "user": User(id=7),
        "bell": Path("bell.html").read_text(),
    }
    return render(request, "index.html", context)


def ok(request: HttpRequest) -> HttpResponse:
    return HttpResponse("ok")


def rotate(request: HttpRequest) -> HttpResponse:
    request.session["refresh_token"] = request.session.get("refresh_token", 0) + 1
    return HttpResponse(request.session["refresh_token"])


def change_id(request: HttpRequest) -> HttpResponse:
    request.session.cycle_key()
    return HttpResponse("ok")


async def render_layout(request: HttpRequest) -> HttpResponse:
    return render(request, "layout.html")


def cancel(request: HttpRequest) -> HttpResponse:
    """Ends a write as Django 5 does under ASGI, when the user has left."""

    def write(request: HttpRequest) -> HttpResponse:
        raise asyncio.CancelledError

    post = HttpRequest()
    post.method = "POST"
    with contextlib.suppress(asyncio.CancelledError):
        live.signal_changes(write)(post)
    return HttpResponse("ok")


def job(request: HttpRequest) -> HttpResponse:
    bell.notify_of_comment(42, SimpleNamespace(id=5, text="Hello"))
    live.push("page:#42", "half")
    return HttpResponse("ok")


urlpatterns = [
    path("login/<int:user_id>", login),
    path("", index),
    path("heartbeat", ok),
    path("like", ok),
    path("private", lambda request: redirect_to_login(request.path)),
    path("rotate", rotate),
    path("new-id", change_id),
    path("async", render_layout),
    path("cancel", cancel),
    path("job", job),
    path("static/<path>", serve, {"document_root": "static"}),
    path("live-token", bell.bell_token),
]
