"""The messages and services of the API. The modules are generated from the .proto files."""
