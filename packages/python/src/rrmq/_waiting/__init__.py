"""Follows the output of a job from outside its worker."""
