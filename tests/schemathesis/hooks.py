"""Points generated requests at things that exist, and searches every answer for secrets."""

import collections
import json
import os

import schemathesis

# Values of path parameters, by the part of the route that ends with them: {"sites/{site}": "shop-1"}.
NAMES = json.loads(os.environ["HOLDFAST_TEST_NAMES"])
SECRETS = json.loads(os.environ["HOLDFAST_TEST_SECRETS"])

calls = collections.Counter()


@schemathesis.hook
def before_call(context, case, kwargs):
    calls[case.operation.label] += 1
    if calls[case.operation.label] % 3 == 0:
        return
    for part, value in NAMES.items():
        if part in case.path:
            case.path_parameters[part.split("{")[1].rstrip("}")] = value
    # Later requests still need the site, the export and the fetch.
    if isinstance(case.body, dict) and case.body.get("action") in ("revoke", "remove"):
        case.body["dry_run"] = True
    if case.method.upper() == "DELETE" and "{id}" in case.path:
        case.query = {"dry_run": "true"}


@schemathesis.check
def no_internal_error(context, response, case):
    # 503 and 504 are documented answers: a limit is reached, or a site or another node doesn't respond.
    assert response.status_code < 500 or response.status_code in (503, 504), "internal error"


@schemathesis.check
def no_secret(context, response, case):
    answer = response.content + repr(response.headers).encode()
    for secret in SECRETS:
        assert secret.encode() not in answer, f"the answer contains the secret {secret}"

    if response.status_code == 200:
        with open("answered.txt", "a") as answered:
            print(case.operation.label, file=answered)
