"""Follows the status and the output of a job from outside its worker."""
