"""One record for each workload kind and each cloud. Other packages ask a record for a trait, and never for its name."""
