"""Run each candidate with each seed, in local processes or on Dask."""
