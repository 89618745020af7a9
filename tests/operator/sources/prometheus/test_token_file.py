"""A token file that changes while a command runs."""

import pytest
from requests import Request

from stowplan_operator.planning.sources import PrometheusSource


@pytest.mark.parametrize(
    ("later", "sent"), [("third\n", "third"), ("", "second"), ("a\nb", "second"), (None, "second")]
)
def test_a_request_has_the_last_usable_token(tmp_path, later, sent):
    file = tmp_path / "token"
    file.write_text("first")
    source = PrometheusSource(prometheus_url="http://127.0.0.1:9090", prometheus_token_file=str(file))
    endpoint = source.endpoint(source.credentials(), None, 0, {})

    def header():
        return endpoint.authenticate(Request("GET", endpoint.url, endpoint.headers).prepare()).headers["Authorization"]

    file.write_text("second")
    assert header() == "Bearer second"
    if later is None:
        file.unlink()
    else:
        file.write_text(later)
    assert header() == f"Bearer {sent}"
