"""The output of jobs. A worker has a `buffer` for each job that emits, and one `writer` for all of them."""
