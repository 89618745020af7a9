"""Turn the tables of one finished run into the numbers that it is compared by."""
