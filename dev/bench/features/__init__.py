"""The modules of bench-features.py."""
