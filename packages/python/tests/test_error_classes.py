"""The class of a step's restored exception, when several classes have its name."""

import pytest

from rrmq._handlers.step_errors import dump_error, load_error


class Refused(Exception):
    pass


class HttpError(Exception):
    pass


# Pydantic AI names each of its HTTP errors after the category that it extends.
RefusedOverHttp = type("Refused", (Refused, HttpError), {"__module__": __name__})


@pytest.mark.parametrize("kind", [Refused, RefusedOverHttp])
def test_a_subclass_is_told_apart_from_the_base_whose_name_it_has(kind: type[Exception]) -> None:
    error = kind("No.")
    stored = dump_error(error)
    assert type(load_error(stored, error)) is type(load_error(stored)) is kind
