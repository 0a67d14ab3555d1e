# tests/program/serve tests the routes over HTTP.
