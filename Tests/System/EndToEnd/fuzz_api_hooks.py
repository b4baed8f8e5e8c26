"""Makes schemathesis close its older backup exports, as a real caller does. A node allows only eight at a time."""

import requests
import schemathesis

OPEN_EXPORTS_MAX = 4
exports = []


@schemathesis.hook
def after_call(_context, case, response):
    if case.operation.label != "POST /api/v1/backup/exports" or response.status_code >= 300:
        return
    exports.append(f"{response.request.url.partition('?')[0]}/{response.json()['id']}")
    if len(exports) > OPEN_EXPORTS_MAX:
        key = {"Authorization": response.request.headers["Authorization"]}
        requests.delete(exports.pop(0), headers=key, timeout=20)
