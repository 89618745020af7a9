"""Write the move from node groups to Karpenter."""
