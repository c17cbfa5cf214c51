from engine.kinds import Extra, Kind, Scheme


class Grpc(Kind):
    """Servers with the standard gRPC health service."""

    label = "gRPC"
    schemes = {"grpc": Scheme(80), "grpcs": Scheme(443, tls=True)}
    extra = Extra("gRPC", "grpc", "grpcio>=1.85,<2")

    client_like = "http"
    templates = ("backend-fails", "backend-removed")
