"""The releases' records and builds. Tests of other folders use them too, so import these modules as release.NAME."""
