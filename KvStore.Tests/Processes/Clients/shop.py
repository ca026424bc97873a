"""A Django application with the recipes of the manual, for web.py. It prints its port."""

import threading
from datetime import timedelta

from django.conf import settings
from django.core.servers.basehttp import run
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path
from rate_limit import rate_limit

gate = threading.Semaphore(0)


@rate_limit("limited", 3, timedelta(hours=1))
def limited(request):
    return HttpResponse("admitted")


@rate_limit("other", 1, timedelta(hours=1))
async def other(request):
    return HttpResponse("admitted")


def remember(request):
    request.session.set_expiry(30 * 86400)
    return HttpResponse()


def resume(request):
    gate.release()
    return HttpResponse()


def login(request):
    request.session.cycle_key()
    request.session.setdefault("cart", "empty")
    return HttpResponse("welcome")


def logout(request):
    request.session.flush()
    return HttpResponse()


def cart(request):
    content = request.session.get("cart", "nobody")
    if "pause" in request.GET:
        print("paused", flush=True)
        gate.acquire()
    if "item" in request.GET:
        content = request.session["cart"] = request.GET["item"]
    return HttpResponse(content)


urlpatterns = [path(view.__name__, view) for view in (limited, other, remember, resume, login, logout, cart)]
settings.configure(
    SECRET_KEY="a secret", ALLOWED_HOSTS=["127.0.0.1"], ROOT_URLCONF=__name__, SESSION_ENGINE="kvd_sessions",
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"], SESSION_SAVE_EVERY_REQUEST=True,
    SESSION_COOKIE_AGE=3600)
run("127.0.0.1", 0, get_wsgi_application(), threading=True, on_bind=lambda port: print(port, flush=True))
