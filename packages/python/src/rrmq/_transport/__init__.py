"""Requests to the cluster, with their retries and failover."""
