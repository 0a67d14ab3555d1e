"""The packed .NET applications. Tests of other folders use them too, so import these modules as dotnet.NAME."""
