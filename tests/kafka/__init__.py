"""The release tests use the mock broker too, so import mock_* and wire as kafka.NAME."""
